{{- define "appendfs.image" -}}
{{ required "set image.repository to the AppendFS image in your registry" .Values.image.repository }}:{{ .Values.image.tag | default .Chart.Version }}
{{- end }}

{{- define "appendfs.masters" -}}
{{ .Values.externalMasters | default "appendfs-master-0.appendfs-master:9400,appendfs-master-1.appendfs-master:9400,appendfs-master-2.appendfs-master:9400" }}
{{- end }}

{{- define "appendfs.unprivileged" -}}
{allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
{{- end }}
