{{- define "appendfs.nodePod" }}
      automountServiceAccountToken: false
{{- $defaults := dict "priorityClassName" "system-node-critical" "nodeSelector" (dict "kubernetes.io/os" "linux") "tolerations" (list (dict "operator" "Exists")) }}
{{- include "appendfs.placement" (list . (.Values.csi.node | default dict) $defaults) }}
{{- end }}

{{- /* Both pods must see these directories at the same paths. */}}
{{- define "appendfs.nodeMounts" -}}
- {name: kubelet, mountPath: {{ .Values.csi.kubeletDirectory }}, mountPropagation: Bidirectional}
- {name: state, mountPath: /var/lib/appendfs-csi}
- {name: requests, mountPath: /run/appendfs-csi}
{{- end }}

{{- define "appendfs.nodeVolumes" -}}
- {name: kubelet, hostPath: {path: {{ .Values.csi.kubeletDirectory }}, type: Directory}}
- {name: state, hostPath: {path: /var/lib/appendfs-csi, type: DirectoryOrCreate}}
- {name: requests, hostPath: {path: /run/appendfs-csi, type: DirectoryOrCreate}}
{{- end }}

{{- if .Values.csi.enabled }}
{{- $plugin := printf "%s/plugins/csi.appendfs" .Values.csi.kubeletDirectory }}
# Serves kubelet. It runs no mount daemons, so a rolling update does not disturb pods.
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: appendfs-csi-node
  namespace: {{ quote .Release.Namespace }}
  labels: {app: appendfs, role: csi-node}
spec:
  selector:
    matchLabels: {app: appendfs, role: csi-node}
  template:
    metadata:
      labels: {app: appendfs, role: csi-node}
    spec:
      {{- include "appendfs.nodePod" . }}
      containers:
        - name: node
          image: {{ include "appendfs.image" . }}
          env:
            - name: NODE
              valueFrom:
                fieldRef: {fieldPath: spec.nodeName}
          command:
            - appendfs-csi
            - node
            - --master={{ include "appendfs.masters" . }}
            - --socket=/csi/csi.sock
            - --node-id=$(NODE)
            - --http=:9431
          {{- include "appendfs.csiReadiness" . | nindent 10 }}
          {{- include "appendfs.csiLiveness" . | nindent 10 }}
          securityContext: {privileged: true}
          resources:
            requests: {cpu: 10m, memory: 32Mi}
          volumeMounts:
            {{- include "appendfs.nodeMounts" . | nindent 12 }}
            - {name: plugin, mountPath: /csi}
        - name: registrar
          image: {{ required "set csi.sidecarRepository" $.Values.csi.sidecarRepository }}/{{ .Values.csi.sidecars.registrar }}
          args:
            - --csi-address=/csi/csi.sock
            - --kubelet-registration-path={{ $plugin }}/csi.sock
          securityContext: {{ include "appendfs.unprivileged" . }}
          resources:
            requests: {cpu: 10m, memory: 16Mi}
          volumeMounts:
            - {name: plugin, mountPath: /csi}
            - {name: registration, mountPath: /registration}
      securityContext: {runAsUser: 0}  # only root can connect to the plugin's socket
      volumes:
        {{- include "appendfs.nodeVolumes" . | nindent 8 }}
        - {name: plugin, hostPath: {path: {{ $plugin }}, type: DirectoryOrCreate}}
        - name: registration
          hostPath: {path: {{ .Values.csi.kubeletDirectory }}/plugins_registry, type: Directory}
---
# Runs the mount daemons. Replacing a pod breaks the volumes on its node, so it has no liveness
# probe and is updated only when you delete it.
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: appendfs-csi-mounts
  namespace: {{ quote .Release.Namespace }}
  labels: {app: appendfs, role: csi-mounts}
spec:
  selector:
    matchLabels: {app: appendfs, role: csi-mounts}
  updateStrategy: {type: OnDelete}
  template:
    metadata:
      labels: {app: appendfs, role: csi-mounts}
    spec:
      {{- include "appendfs.nodePod" . }}
      # A daemon must see the pending signals of the processes that block in its mount.
      hostPID: true
      terminationGracePeriodSeconds: 45
      containers:
        - name: mounts
          image: {{ include "appendfs.image" . }}
          command: [appendfs-csi, mounts, --http=:9431]
          {{- include "appendfs.csiReadiness" . | nindent 10 }}
          securityContext: {privileged: true}
          resources:
            requests: {{ toJson .Values.csi.mounts.requests }}
          volumeMounts:
            {{- include "appendfs.nodeMounts" . | nindent 12 }}
      volumes:
        {{- include "appendfs.nodeVolumes" . | nindent 8 }}
{{- end }}
