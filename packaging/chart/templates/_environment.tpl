{{/* The variables of the server's container, and the names of its volumes. */}}

{{/* Of a pod of the StatefulSet: "export" for one drive, "export-0 export-1 …" for several. A resize has both shapes'. */}}
{{- define "sherd.volumes" -}}
{{- $names := list -}}
{{- $several := 0 -}}
{{- range include "sherd.shapes" . | fromJsonArray -}}
{{- if gt (int .drivesPerNode) 1 }}{{ $several = max $several (int .drivesPerNode) }}
{{- else if eq .mode "distributed" }}{{ $names = list "export" }}
{{- end -}}
{{- end -}}
{{- range until (int $several) }}{{ $names = append $names (printf "export-%d" .) }}{{ end -}}
{{ join " " $names }}
{{- end }}

{{/* A variable from a secret. Takes a list: the variable, the secret, its key. */}}
{{- define "sherd.fromSecret" -}}
- name: {{ index . 0 }}
  valueFrom:
    secretKeyRef:
      name: {{ index . 1 }}
      key: {{ index . 2 }}
{{- end }}

{{/* "true" if the pods need a secret to know each other, and `environment` does not give one. */}}
{{- define "sherd.setsClusterSecret" -}}
{{- $given := pick (.Values.environment | default dict) "SHERD_CLUSTER_SECRET" "SHERD_CLUSTER_SECRET_FILE" }}
{{- if and (ne (include "sherd.pods" .) "1") (not $given) }}true{{ end }}
{{- end }}

{{/* Variables that are secrets by their names, as JSON. Kubernetes expands $(NAME) only in values that the pod has. */}}
{{- define "sherd.secretSettings" -}}
{{- $found := dict }}
{{- if and .Values.oidc.enabled .Values.oidc.clientSecret (not (and .Values.oidc.existingClientSecretName .Values.oidc.existingClientSecretKey)) }}
{{- $_ := set $found "MINIO_IDENTITY_OPENID_CLIENT_SECRET" (toString .Values.oidc.clientSecret) }}
{{- end }}
{{- range $name, $value := .Values.environment }}
{{- $text := tpl (toString $value) $ }}
{{- if and (regexMatch "SECRET|PASSWORD|TOKEN|API_KEY|CONNECTION_STRING|DSN" $name) (not (regexMatch "\\$\\([A-Z0-9_]+\\)" $text)) }}
{{- $_ := set $found $name $text }}
{{- end }}
{{- end }}
{{- toJson $found }}
{{- end }}

{{/*
Variables that `environment` can override. The address and the folder repeat the server's arguments, so that a command
such as `kubectl exec POD -- sherd status` finds the port and uses TLS.
*/}}
{{- define "sherd.defaultVariables" -}}
{{- $defaults := dict "SHERD_ADDRESS" (printf ":%v" .Values.minioAPIPort) "SHERD_CERTS_DIR" .Values.certsPath }}
{{- if .Values.tls.enabled }}
{{- $_ := set $defaults "SSL_CERT_DIR" "/etc/ssl/certs:/etc/pki/tls/certs:/etc/sherd/issuer" }}
{{- end }}
{{- range $name, $value := $defaults }}
{{- if not (hasKey ($.Values.environment | default dict) $name) }}
- name: {{ $name }}
  value: {{ $value | quote }}
{{- end }}
{{- end }}
{{- end }}

{{- define "sherd.environment" -}}
{{- $secrets := include "sherd.secretSettings" . | fromJson -}}
{{ include "sherd.fromSecret" (list "MINIO_ROOT_USER" (include "sherd.secret" .) "rootUser") }}
{{ include "sherd.fromSecret" (list "MINIO_ROOT_PASSWORD" (include "sherd.secret" .) "rootPassword") }}
{{- if include "sherd.setsClusterSecret" . }}
{{- $secret := .Values.existingClusterSecret | default (printf "%s-cluster" (include "sherd.fullname" .)) }}
{{ include "sherd.fromSecret" (list "SHERD_CLUSTER_SECRET" $secret "clusterSecret") }}
{{- end }}
{{- range $name, $_ := $secrets }}
{{ include "sherd.fromSecret" (list $name (printf "%s-settings" (include "sherd.fullname" $)) $name) }}
{{- end }}
{{- range rest (include "sherd.shapes" . | fromJsonArray) }}
- name: SHERD_RESIZE_FROM
  value: {{ include "sherd.drives" (list $ .) | quote }}
{{- end }}
{{- include "sherd.defaultVariables" . }}
{{- if .Values.extraSecret }}
- name: MINIO_CONFIG_ENV_FILE
  value: /tmp/minio-config-env/config.env
{{- end }}
{{- if .Values.metrics.serviceMonitor.public }}
- name: MINIO_PROMETHEUS_AUTH_TYPE
  value: public
{{- end }}
{{- if .Values.oidc.enabled }}
{{- include "sherd.openid" .Values.oidc }}
{{- end }}
{{- range $name, $value := .Values.environment }}
{{- if not (hasKey $secrets $name) }}
- name: {{ $name }}
  value: {{ tpl (toString $value) $ | quote }}
{{- end }}
{{- end }}
{{- end }}

{{- define "sherd.openid" -}}
{{- $names := dict "CONFIG_URL" "configUrl" "CLAIM_NAME" "claimName" "CLAIM_PREFIX" "claimPrefix" "SCOPES" "scopes" "COMMENT" "comment" }}
{{- $names = merge $names (dict "REDIRECT_URI" "redirectUri" "DISPLAY_NAME" "displayName") }}
{{- range $variable, $key := $names }}
{{- with index $ $key }}
- name: MINIO_IDENTITY_OPENID_{{ $variable }}
  value: {{ . | quote }}
{{- end }}
{{- end }}
{{- range $variable, $key := dict "CLIENT_ID" "Id" "CLIENT_SECRET" "Secret" }}
{{- $secretKey := index $ (printf "existingClient%sKey" $key) }}
{{- if and $.existingClientSecretName $secretKey }}
{{ include "sherd.fromSecret" (list (printf "MINIO_IDENTITY_OPENID_%s" $variable) $.existingClientSecretName $secretKey) }}
{{- else if eq $key "Id" }}
- name: MINIO_IDENTITY_OPENID_CLIENT_ID
  value: {{ $.clientId | default "" | quote }}
{{- end }}
{{- end }}
{{- end }}
