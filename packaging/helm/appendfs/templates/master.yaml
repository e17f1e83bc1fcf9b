{{- if not .Values.externalMasters }}
apiVersion: v1
kind: Service
metadata:
  name: appendfs-master
  namespace: {{ quote .Release.Namespace }}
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
  namespace: {{ quote .Release.Namespace }}
  labels: {app: appendfs, role: master}
spec:
  serviceName: appendfs-master
  replicas: {{ .Values.master.replicas | default 3 }}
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
      {{- include "appendfs.placement" (list . .Values.master dict) }}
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
            {{- with .Values.master.archiveSecret }}
            - {name: APPENDFS_ARCHIVE, value: /run/secrets/appendfs-archive/archive.conf}
            {{- end }}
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
          resources: {{ toJson .Values.master.resources }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/appendfs}
            - {name: join, mountPath: /run/secrets/appendfs-join, readOnly: true}
            {{- with .Values.master.archiveSecret }}
            - {name: archive, mountPath: /run/secrets/appendfs-archive, readOnly: true}
            {{- end }}
        - name: tokens
          image: {{ include "appendfs.image" . }}
          command:
            - appendfs-bootstrap
            - tokens
            - --master={{ include "appendfs.masters" . }}
            {{- range include "appendfs.tokenRoles" . | fromJsonArray }}
            - --secret={{ . }}=appendfs-token-{{ . }}
            {{- end }}
            {{- if (.Values.nodeMount).enabled }}
            - {{ printf "--guest-directory=%s" (.Values.nodeMount.directory | default "/nodes") | quote }}
            - --guest-rights={{ .Values.nodeMount.rights | default "append" }}
            - --guest-owner={{ .Values.nodeMount.owner | default "none" }}
            {{- end }}
          securityContext: {{ include "appendfs.unprivileged" . }}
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
# Drain one node at a time: metadata changes need a majority of the masters.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: appendfs-master
  namespace: {{ quote .Release.Namespace }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: appendfs, role: master}
{{- end }}
