{{- if .Values.csi.enabled }}
apiVersion: storage.k8s.io/v1
kind: CSIDriver
metadata:
  name: csi.appendfs
spec:
  attachRequired: true  # attaching creates the node's identity for the volume
  # The driver applies a pod's fsGroup itself. Kubelet would change every file of the volume.
  fsGroupPolicy: None
  volumeLifecycleModes: [Persistent]
{{- range $name, $class := .Values.storageClasses }}
{{- range list $.Values.master $.Values.chunkserver $.Values.csi.controller }}
{{- if eq (.storageClassName | default "") $name }}
{{- fail (printf "storageClassName %s is a class of this chart, which cannot store its own pods' data: use another" $name) }}
{{- end }}
{{- end }}
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: {{ $name }}
provisioner: csi.appendfs
allowVolumeExpansion: true
reclaimPolicy: {{ $class.reclaimPolicy | default "Delete" }}
mountOptions: {{ $class.mountOptions | default list | toJson }}
{{- with $class.parameters }}
parameters:
  {{- range $key, $value := . }}
  {{- /* Helm would print a large number with an exponent. */}}
  {{ $key }}: {{ kindIs "string" $value | ternary $value (toJson $value) | quote }}
  {{- end }}
{{- end }}
{{- end }}
{{- end }}
