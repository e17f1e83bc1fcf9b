# Rendered from packaging/helm/appendfs by "./dev manifests". Do not edit.
---
# Nodes may be drained one at a time: two of a chunk's three servers are needed to append.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: appendfs-chunkserver
  namespace: "appendfs"
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: appendfs, role: chunkserver}
---
apiVersion: v1
kind: Service
metadata:
  name: appendfs-chunkserver
  namespace: "appendfs"
  labels: {app: appendfs, role: chunkserver}
spec:
  clusterIP: None
  # The master must be able to reach a chunkserver before the chunkserver is ready.
  publishNotReadyAddresses: true
  selector: {app: appendfs, role: chunkserver}
  ports:
    - {name: appendfs, port: 9410}
    - {name: http, port: 9411}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: appendfs-chunkserver
  namespace: "appendfs"
  labels: {app: appendfs, role: chunkserver}
spec:
  serviceName: appendfs-chunkserver
  replicas: 3
  podManagementPolicy: Parallel
  # Only `appendfs admin status` shows when it is safe to restart the next server.
  updateStrategy: {type: OnDelete}
  selector:
    matchLabels: {app: appendfs, role: chunkserver}
  template:
    metadata:
      labels: {app: appendfs, role: chunkserver}
    spec:
      securityContext:
        runAsNonRoot: true
        runAsUser: 9400
        runAsGroup: 9400
        fsGroup: 9400
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      terminationGracePeriodSeconds: 120
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app: appendfs, role: chunkserver}
      containers:
        - name: chunkserver
          image: appendfs:0.7.0
          env:
            - name: POD
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            - name: NAMESPACE
              valueFrom:
                fieldRef: {fieldPath: metadata.namespace}
            - name: NODE
              valueFrom:
                fieldRef: {fieldPath: spec.nodeName}
            - name: MASTERS
              value: appendfs-master-0.appendfs-master:9400,appendfs-master-1.appendfs-master:9400,appendfs-master-2.appendfs-master:9400
          command:
            - appendfs-chunkserver
            - --data-dir=/var/lib/appendfs/chunkserver
            - --listen=:9410
            - --advertise=$(POD).appendfs-chunkserver.$(NAMESPACE).svc:9410
            - --domain=host=$(NODE)
            - --master=$(MASTERS)
            - --join=/run/secrets/appendfs-join/line
          ports:
            - {name: appendfs, containerPort: 9410}
            - {name: http, containerPort: 9411}
          # With many chunks on a slow disk, the startup scan takes minutes.
          startupProbe:
            httpGet: {path: /healthz, port: http}
            periodSeconds: 5
            failureThreshold: 720
          livenessProbe:
            httpGet: {path: /healthz, port: http}
            timeoutSeconds: 10
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: http}
            periodSeconds: 5
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          resources: {"requests":{"cpu":"1","memory":"1Gi"}}
          volumeMounts:
            - {name: data, mountPath: /var/lib/appendfs}
            - {name: join, mountPath: /run/secrets/appendfs-join, readOnly: true}
      volumes:
        - {name: join, secret: {secretName: appendfs-token-server}}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 100Gi}
