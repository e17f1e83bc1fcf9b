# Rendered from packaging/helm/appendfs by "./dev manifests". Do not edit.
---
# Mounts the cluster on every node, at /var/lib/appendfs-mounts/logs. A pod that uses it has
#
#   volumes:
#     - {name: appendfs, hostPath: {path: /var/lib/appendfs-mounts, type: Directory}}
#   containers:
#     - volumeMounts:
#         - {name: appendfs, mountPath: /mnt, mountPropagation: HostToContainer}
#
# and finds the files in /mnt/logs. Do not use /var/lib/appendfs-mounts/logs as the hostPath: the
# pod would not see a remount.
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: appendfs-mount
  namespace: "appendfs"
  labels: {app: appendfs, role: mount}
spec:
  selector:
    matchLabels: {app: appendfs, role: mount}
  # Replacing a pod breaks the open files on its mount, so update by hand, node by node.
  updateStrategy: {type: OnDelete}
  template:
    metadata:
      labels: {app: appendfs, role: mount}
    spec:
      automountServiceAccountToken: false
      tolerations: [{"operator":"Exists"}]
      # Processes of other pods block in the mount. The daemon must see their pending signals to
      # interrupt their calls.
      hostPID: true
      terminationGracePeriodSeconds: 45
      initContainers:
        # Removes the stale mount of a killed daemon. A node without an identity joins, and stores
        # the identity where the node's own programs find it too. The next mount would hide files
        # written while nothing is mounted, so the directory is made immutable if the node's file
        # system supports that.
        - name: prepare
          image: appendfs:0.7.0
          env:
            - name: MASTERS
              value: appendfs-master-0.appendfs-master:9400,appendfs-master-1.appendfs-master:9400,appendfs-master-2.appendfs-master:9400
            - name: NODE
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
          command:
            - sh
            - -ec
            - |
              appendfs umount --dead /mounts/logs
              mkdir -p /mounts/logs
              mountpoint -q /mounts/logs || chattr -R +i /mounts/logs || true
              line=/run/secrets/appendfs-join/line
              [ -s $line ] || line=/run/secrets/appendfs-token/line
              trap 'exit 143' TERM
              name=$(printf %.90s "$NODE")
              until appendfs stat / --master="$MASTERS" >/dev/null 2>&1; do
                # Status 5 is an outage. A join could then cost the node its directory.
                [ $? != 5 ] && [ -s $line ] &&
                  appendfs join --master="$MASTERS" --name="$name" --replace <$line && break
                echo "waiting for the cluster, or for a valid join token in $line" >&2
                sleep 5
              done
          securityContext: {privileged: true}
          volumeMounts:
            - {name: mounts, mountPath: /mounts, mountPropagation: Bidirectional}
            - {name: identities, mountPath: /etc/appendfs/identities}
            - {name: join, mountPath: /run/secrets/appendfs-join, readOnly: true}
            - {name: token, mountPath: /run/secrets/appendfs-token, readOnly: true}
      containers:
        - name: mount
          image: appendfs:0.7.0
          command:
            - mount.appendfs
            - --foreground
            - -o
            - connect_timeout=1m,metrics=:9421
            - appendfs-master-0.appendfs-master:9400,appendfs-master-1.appendfs-master:9400,appendfs-master-2.appendfs-master:9400
            - /mounts/logs
          ports:
            - {name: http, containerPort: 9421}
          readinessProbe:
            httpGet: {path: /readyz, port: http}
          securityContext: {privileged: true}
          resources:
            requests: {cpu: 100m, memory: 256Mi}
          volumeMounts:
            - {name: mounts, mountPath: /mounts, mountPropagation: Bidirectional}
            - {name: identities, mountPath: /etc/appendfs/identities}
      volumes:
        - name: mounts
          hostPath: {path: /var/lib/appendfs-mounts, type: DirectoryOrCreate}
        - name: identities
          hostPath: {path: /etc/appendfs/identities, type: DirectoryOrCreate}
        # A token that you have made takes precedence, because it may grant less.
        - {name: join, secret: {secretName: appendfs-join-mount, optional: true}}
        - {name: token, secret: {secretName: appendfs-token-guest, optional: true}}
