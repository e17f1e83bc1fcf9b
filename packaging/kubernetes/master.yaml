# Rendered from packaging/helm/appendfs by "./dev manifests". Do not edit.
---
# Drain one node at a time: metadata changes need a majority of the masters.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: appendfs-master
  namespace: "appendfs"
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: appendfs, role: master}
---
apiVersion: v1
kind: Service
metadata:
  name: appendfs-master
  namespace: "appendfs"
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
  namespace: "appendfs"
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
      annotations: {kubectl.kubernetes.io/default-container: master}
    spec:
      serviceAccountName: appendfs-master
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
                matchLabels: {app: appendfs, role: master}
      containers:
        - name: master
          image: appendfs:0.7.0
          env:
            - name: POD
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            - name: NAMESPACE
              valueFrom:
                fieldRef: {fieldPath: metadata.namespace}
            - name: MASTERS
              value: appendfs-master-0.appendfs-master:9400,appendfs-master-1.appendfs-master:9400,appendfs-master-2.appendfs-master:9400
          # appendfs-bootstrap(8) decides whether a new master creates the cluster or joins it.
          command:
            - sh
            - -ec
            - |
              exec appendfs-bootstrap master --master="$MASTERS" --index="${POD##*-}" \
                --token-file=/run/secrets/appendfs-join/line -- \
                appendfs-master --data-dir=/var/lib/appendfs/master --listen=:9400 \
                --advertise="$POD.appendfs-master.$NAMESPACE.svc:9400"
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
          # The disruption budget must not count a master that has yet to catch up.
          readinessProbe:
            httpGet: {path: /readyz/member, port: http}
            periodSeconds: 5
            timeoutSeconds: 5
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          resources: {"requests":{"cpu":"500m","memory":"512Mi"}}
          volumeMounts:
            - {name: data, mountPath: /var/lib/appendfs}
            - {name: join, mountPath: /run/secrets/appendfs-join, readOnly: true}
        - name: tokens
          image: appendfs:0.7.0
          command:
            - appendfs-bootstrap
            - tokens
            - --master=appendfs-master-0.appendfs-master:9400,appendfs-master-1.appendfs-master:9400,appendfs-master-2.appendfs-master:9400
            - --secret=master=appendfs-token-master
            - --secret=server=appendfs-token-server
            - --secret=guest=appendfs-token-guest
            - "--guest-directory=/nodes"
            - --guest-rights=append
            - --guest-owner=none
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          resources:
            requests: {cpu: 10m, memory: 32Mi}
          volumeMounts:
            - {name: data, mountPath: /var/lib/appendfs, readOnly: true}
            - {name: account, mountPath: /run/secrets/kubernetes.io/serviceaccount, readOnly: true}
      volumes:
        - {name: join, secret: {secretName: appendfs-token-master, optional: true}}
        - name: account
          projected:
            sources:
              - serviceAccountToken: {path: token}
              - configMap: {name: kube-root-ca.crt}
              - downwardAPI:
                  items: [{path: namespace, fieldRef: {fieldPath: metadata.namespace}}]
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}
---
# The container `tokens` of the masters' pods may fill the following Secrets, and nothing else.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: appendfs-master
  namespace: "appendfs"
automountServiceAccountToken: false
---
# It has no data here, so applying it again keeps the token.
apiVersion: v1
kind: Secret
metadata:
  name: appendfs-token-master
  namespace: "appendfs"
---
# It has no data here, so applying it again keeps the token.
apiVersion: v1
kind: Secret
metadata:
  name: appendfs-token-server
  namespace: "appendfs"
---
# It has no data here, so applying it again keeps the token.
apiVersion: v1
kind: Secret
metadata:
  name: appendfs-token-guest
  namespace: "appendfs"
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: appendfs-master
  namespace: "appendfs"
rules:
  - apiGroups: [""]
    resources: [secrets]
    verbs: [get, update]
    resourceNames:
      - appendfs-token-master
      - appendfs-token-server
      - appendfs-token-guest
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: appendfs-master
  namespace: "appendfs"
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: appendfs-master}
subjects:
  - {kind: ServiceAccount, name: appendfs-master, namespace: "appendfs"}
