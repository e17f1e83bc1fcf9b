{{- /*
`helm upgrade --reuse-values` does not add the defaults of new values, so the templates repeat the
default of every value that release 0.2 did not have.
*/}}

{{- define "appendfs.image" -}}
{{- /* Helm would print a large number with an exponent. */}}
{{- $tag := .Values.image.tag | default .Chart.Version }}
{{- $tag = kindIs "string" $tag | ternary $tag (toJson $tag) }}
{{- required "set image.repository to the AppendFS image in your registry" .Values.image.repository }}:{{ $tag }}
{{- end }}

{{- define "appendfs.masters" -}}
{{- $masters := list }}
{{- range until (.Values.master.replicas | default 3 | int) }}
{{- $masters = append $masters (printf "appendfs-master-%d.appendfs-master:9400" .) }}
{{- end }}
{{- .Values.externalMasters | default (join "," $masters) }}
{{- end }}

{{- define "appendfs.unprivileged" -}}
{allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
{{- end }}

{{- /* Takes the root context, the values of one kind of pod, and their defaults. */}}
{{- define "appendfs.placement" -}}
{{- $values := deepCopy (index . 2) }}
{{- range $key, $value := index . 1 }}{{ $_ := set $values $key $value }}{{ end }}
{{- $fields := dict "imagePullSecrets" (first .).Values.image.pullSecrets }}
{{- $fields = merge $fields (pick $values "nodeSelector" "tolerations" "priorityClassName") }}
{{- range $key, $value := $fields }}
{{- with $value }}
      {{ $key }}: {{ toJson . }}
{{- end }}
{{- end }}
{{- end }}

{{- /* The probes of an appendfs-csi process that has --http=:9431. */}}
{{- define "appendfs.csiReadiness" -}}
ports:
  - {name: http, containerPort: 9431}
readinessProbe:
  httpGet: {path: /readyz, port: http}
  timeoutSeconds: 10
{{- end }}

{{- define "appendfs.csiLiveness" -}}
livenessProbe:
  httpGet: {path: /healthz, port: http}
  timeoutSeconds: 10
  periodSeconds: 30
  failureThreshold: 6
{{- end }}
