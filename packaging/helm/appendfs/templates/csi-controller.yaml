{{- if .Values.csi.enabled }}
# The controller's key rotates, so its identity needs a writable volume instead of a Secret.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: appendfs-csi-controller
  namespace: {{ quote .Release.Namespace }}
  annotations: {helm.sh/resource-policy: keep}  # as Kubernetes keeps the servers' volumes
spec:
  accessModes: [ReadWriteOnce]
  {{- with .Values.csi.controller.storageClassName }}
  storageClassName: {{ . }}
  {{- end }}
  resources:
    requests: {storage: {{ .Values.csi.controller.storage }}}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: appendfs-csi-controller
  namespace: {{ quote .Release.Namespace }}
  labels: {app: appendfs, role: csi-controller}
spec:
  replicas: 1
  strategy: {type: Recreate}  # two pods cannot share the identity
  selector:
    matchLabels: {app: appendfs, role: csi-controller}
  template:
    metadata:
      labels: {app: appendfs, role: csi-controller}
    spec:
      serviceAccountName: appendfs-csi-controller
      {{- $defaults := dict "priorityClassName" "system-cluster-critical" "nodeSelector" (dict "kubernetes.io/os" "linux") }}
      {{- include "appendfs.placement" (list . .Values.csi.controller $defaults) }}
      securityContext:
        runAsNonRoot: true
        runAsUser: 9400
        runAsGroup: 9400
        fsGroup: 9400
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: controller
          image: {{ include "appendfs.image" . }}
          command:
            - appendfs-csi
            - controller
            - --master={{ include "appendfs.masters" . }}
            - --socket=/csi/csi.sock
            - --join=/run/secrets/appendfs-join/line
            - --directory={{ .Values.csi.directory }}
            - --http=:9431
          {{- include "appendfs.csiReadiness" . | nindent 10 }}
          {{- include "appendfs.csiLiveness" . | nindent 10 }}
          securityContext: {{ include "appendfs.unprivileged" . }}
          resources:
            requests: {cpu: 10m, memory: 64Mi}
          volumeMounts:
            - {name: socket, mountPath: /csi}
            - {name: identity, mountPath: /var/lib/appendfs-csi}
            - {name: join, mountPath: /run/secrets/appendfs-join, readOnly: true}
        {{- range list "provisioner" "attacher" "resizer" }}
        - name: {{ . }}
          image: {{ required "set csi.sidecarRepository" $.Values.csi.sidecarRepository }}/{{ index $.Values.csi.sidecars . }}
          args:
            - --csi-address=/csi/csi.sock
            - --leader-election
            - --timeout=2m
            {{- if eq . "resizer" }}
            # Volumes expand while in use, so the resizer need not watch all pods.
            - --handle-volume-inuse-error=false
            {{- end }}
          securityContext: {{ include "appendfs.unprivileged" $ }}
          resources:
            requests: {cpu: 10m, memory: 32Mi}
          volumeMounts:
            - {name: socket, mountPath: /csi}
        {{- end }}
      volumes:
        - {name: socket, emptyDir: {}}
        - {name: identity, persistentVolumeClaim: {claimName: appendfs-csi-controller}}
        - name: join
          secret:
            secretName: {{ empty .Values.externalMasters | ternary "appendfs-token-operator" "appendfs-join-operator" }}
            optional: true
{{- end }}
