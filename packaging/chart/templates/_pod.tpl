{{/* Settings of pods whose defaults depend on other values. */}}

{{/* Values may ask for root, as volumes that MinIO wrote as root need. With runAsNonRoot such a pod would never start. */}}
{{- define "sherd.containerSecurityContext" -}}
{{- $context := .Values.containerSecurityContext | default dict -}}
{{- $podUser := ternary .Values.securityContext.runAsUser 0 (not (empty .Values.securityContext.enabled)) -}}
{{- $isRoot := eq (int (dig "runAsUser" $podUser $context)) 0 -}}
{{ ternary (omit $context "runAsNonRoot") $context $isRoot | toYaml }}
{{- end }}

{{/* Of the servers. They prefer different machines, unless the values have a podAntiAffinity. */}}
{{- define "sherd.affinity" -}}
{{- $affinity := deepCopy (.Values.affinity | default dict) -}}
{{- if not (hasKey $affinity "podAntiAffinity") -}}
{{- $servers := dict "matchLabels" (include "sherd.selector" . | fromYaml) -}}
{{- $term := dict "weight" 100 "podAffinityTerm" (dict "topologyKey" "kubernetes.io/hostname" "labelSelector" $servers) -}}
{{- $_ := set $affinity "podAntiAffinity" (dict "preferredDuringSchedulingIgnoredDuringExecution" (list $term)) -}}
{{- end -}}
{{ toYaml $affinity }}
{{- end }}
