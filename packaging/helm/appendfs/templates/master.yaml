{{- if not .Values.externalMasters }}
# Change packaging/kubernetes/master.yaml too: `./dev kubernetes` compares the two.
apiVersion: v1
kind: Service
metadata:
  name: appendfs-master
  labels: {app: appendfs, role: master}
spec:
  clusterIP: None
  # The masters must find each other before they are ready.
  publishNotReadyAddresses: true
  selector: {app: appendfs, role: master}
  ports:
    - {name: appendfs, port: 9400}
    - {name: http, port: 9401}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: appendfs-master
  labels: {app: appendfs, role: master}
spec:
  serviceName: appendfs-master
  replicas: 3
  podManagementPolicy: Parallel
  updateStrategy: {type: OnDelete}  # an upgrade begins with the chunkservers
  selector:
    matchLabels: {app: appendfs, role: master}
  template:
    metadata:
      labels: {app: appendfs, role: master}
    spec:
      securityContext:
        runAsNonRoot: true
        runAsUser: 9400
        runAsGroup: 9400
        fsGroup: 9400
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      imagePullSecrets: {{ toJson .Values.image.pullSecrets }}
      nodeSelector: {{ toJson .Values.master.nodeSelector }}
      terminationGracePeriodSeconds: 120
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app: appendfs, role: master}
      containers:
        - name: master
          image: {{ include "appendfs.image" . }}
          env:
            - name: POD
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            - name: NAMESPACE
              valueFrom:
                fieldRef: {fieldPath: metadata.namespace}
            - name: MASTERS
              value: {{ include "appendfs.masters" . }}
            # Applies to a new cluster only. An existing cluster keeps its mode.
            - {name: APPENDFS_DEFAULT_CLOSED, value: "true"}
            {{- with .Values.master.archiveSecret }}
            - {name: APPENDFS_ARCHIVE, value: /run/secrets/appendfs-archive/archive.conf}
            {{- end }}
          # The first master creates the cluster, and the others join it. If a cluster already
          # exists, the first master has lost its volume and joins too. A join token proves that a
          # cluster exists, so with a token the master waits for the others. A closed cluster
          # refuses the status request (exit code 4); the master then waits for the token in the
          # Secret. The token lists the masters that existed when it was created.
          command:
            - sh
            - -ec
            - |
              others=$MASTERS line=/run/secrets/appendfs-join/line
              [ "$POD" != appendfs-master-0 ] || others=${MASTERS#*,}
              until [ -e /var/lib/appendfs/master/cluster ]; do
                there=0
                timeout 10 appendfs admin servers --master="$others" >/dev/null 2>&1 || there=$?
                if [ $there = 0 ]; then set -- --join="$MASTERS"; break; fi
                if [ $there = 4 ] && [ -s $line ]; then
                  export APPENDFS_JOIN="$MASTERS/$(cut -d/ -f2- $line)"
                  break
                fi
                if [ $there != 4 ] && [ "$POD" = appendfs-master-0 ] && [ ! -s $line ]; then break; fi
                sleep 2
              done
              exec appendfs-master --data-dir=/var/lib/appendfs/master --listen=0.0.0.0:9400 \
                --advertise="$POD.appendfs-master.$NAMESPACE.svc:9400" "$@"
          ports:
            - {name: appendfs, containerPort: 9400}
            - {name: http, containerPort: 9401}
          startupProbe:
            httpGet: {path: /healthz, port: http}
            periodSeconds: 5
            failureThreshold: 720
          livenessProbe:
            httpGet: {path: /healthz, port: http}
            timeoutSeconds: 10
            failureThreshold: 6
          # /readyz succeeds only on the leader, but all three pods must count as ready.
          readinessProbe:
            httpGet: {path: /healthz, port: http}
            periodSeconds: 5
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          resources: {{ toJson .Values.master.resources }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/appendfs}
            - {name: join, mountPath: /run/secrets/appendfs-join, readOnly: true}
            {{- with .Values.master.archiveSecret }}
            - {name: archive, mountPath: /run/secrets/appendfs-archive, readOnly: true}
            {{- end }}
      volumes:
        # The join token, which you create on the first master: docs/containers.md.
        - {name: join, secret: {secretName: appendfs-join-master, optional: true}}
        {{- with .Values.master.archiveSecret }}
        # The master refuses a file that all users can read.
        - {name: archive, secret: {secretName: {{ . }}, defaultMode: 0440}}
        {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.master.storageClassName }}
        storageClassName: {{ . }}
        {{- end }}
        resources:
          requests: {storage: {{ .Values.master.storage }}}
---
# Drain one node at a time: metadata changes need a quorum of two masters.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: appendfs-master
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: appendfs, role: master}
{{- end }}
