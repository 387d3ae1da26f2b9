{{/* Names, labels and addresses. Those of MinIO's chart, because Kubernetes and the volumes hold on to them. */}}

{{- define "sherd.name" -}}
{{ .Values.nameOverride | default "minio" | trunc 63 | trimSuffix "-" }}
{{- end }}

{{- define "sherd.fullname" -}}
{{- $name := include "sherd.name" . -}}
{{- $full := ternary .Release.Name (printf "%s-%s" .Release.Name $name) (contains $name .Release.Name) -}}
{{- .Values.fullnameOverride | default $full | trunc 63 | trimSuffix "-" }}
{{- end }}

{{- define "sherd.image" -}}
{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}
{{- end }}

{{- define "sherd.secret" -}}
{{ .Values.existingSecret | default (include "sherd.fullname" .) }}
{{- end }}

{{- define "sherd.scheme" -}}
{{ ternary "https" "http" .Values.tls.enabled }}
{{- end }}

{{- define "sherd.certificate" -}}
{{ tpl .Values.tls.certSecret $ | default (printf "%s-tls" (include "sherd.fullname" .)) }}
{{- end }}

{{/* "true" if cert-manager makes the certificate. Values of MinIO's chart do not have the key. */}}
{{- define "sherd.certManager" -}}
{{ if (.Values.tls.certManager | default dict).enabled }}true{{ end }}
{{- end }}

{{/* What workloads and services select pods by. It can never change in a release. */}}
{{- define "sherd.selector" -}}
app: {{ include "sherd.name" . }}
release: {{ .Release.Name }}
{{- end }}

{{- define "sherd.labels" -}}
{{ include "sherd.selector" . }}
chart: {{ .Chart.Name }}-{{ .Chart.Version | replace "+" "_" }}
heritage: {{ .Release.Service }}
{{- end }}

{{- define "sherd.pods" -}}
{{- $single := ternary 1 0 (contains "standalone" (include "sherd.modes" .)) -}}
{{ add $single (mul (int (include "sherd.poolPods" .)) (int .Values.pools)) }}
{{- end }}

{{/* Pods are numbered through all pools. Those of removed pools, and of a pending pool or resize, do not exist. */}}
{{- define "sherd.firstPod" -}}
{{ mul (int .Values.replicas) (int .Values.removedPools) }}
{{- end }}
{{- define "sherd.replicas" -}}
{{- $absent := add (int .Values.removedPools) (int .Values.pendingPools) -}}
{{- if and (gt $absent 0) (or (ne .Values.mode "distributed") (ge $absent (int .Values.pools))) -}}
{{- fail "removedPools and pendingPools need mode=distributed, and must leave at least one of the pools" -}}
{{- end -}}
{{- $pods := int (include "sherd.poolPods" .) -}}
{{- if and (eq (include "sherd.resizeState" .) "pending") (eq (include "sherd.modes" .) "distributed") -}}
{{- range include "sherd.shapes" . | fromJsonArray }}{{ $pods = min $pods (int .replicas) }}{{ end -}}
{{- end -}}
{{ mul $pods (sub (int .Values.pools) $absent) }}
{{- end }}

{{/*
A pod of a new pool is not ready until all old pods name the pool, and a StatefulSet updates no pod while another one is
not ready. So the old pods must be updated before the new ones exist. Takes the root context and the live StatefulSet.
*/}}
{{- define "sherd.checkExpansion" -}}
{{- $root := index . 0 -}}
{{- $live := index . 1 -}}
{{- $end := add (int (include "sherd.firstPod" $root)) (int (include "sherd.replicas" $root)) -}}
{{- $liveEnd := add (int (dig "spec" "ordinals" "start" 0 $live)) (int (dig "spec" "replicas" 0 $live)) -}}
{{- if and (gt (int (dig "spec" "replicas" 0 $live)) 0) (gt $end $liveEnd) -}}
{{- $isNamed := contains (printf "...%d}." (sub $end 1)) (toJson $live.spec.template.spec.containers) -}}
{{- $isUpdated := eq (int (dig "status" "updatedReplicas" 0 $live)) (int $live.spec.replicas) -}}
{{- if not (and $isNamed $isUpdated) -}}
{{- fail "pods are added in two upgrades: first with pendingPools set to the number of new pools, or with resizeFrom.state=pending, and when all pods are updated with pendingPools=0, or with resizeFrom.state=running" -}}
{{- end -}}
{{- end -}}
{{- end }}

{{/*
The arguments of the server for one shape, separated by spaces: a folder for one pod, else a URL for each pool. Takes the
root context and the shape.
*/}}
{{- define "sherd.drives" -}}
{{- $root := index . 0 -}}
{{- $shape := index . 1 -}}
{{- $full := include "sherd.fullname" $root -}}
{{- $folder := $root.Values.bucketRoot | default $root.Values.mountPath -}}
{{- if gt (int $shape.drivesPerNode) 1 -}}
{{- $folder = printf "%s-{0...%d}" $folder (sub (int $shape.drivesPerNode) 1) -}}
{{- end -}}
{{- $count := int $shape.replicas -}}
{{- $urls := list -}}
{{- range $pool := untilStep (int $root.Values.removedPools) (int $root.Values.pools) 1 -}}
{{- $pods := printf "{%d...%d}" (mul $pool $count) (sub (mul (add $pool 1) $count) 1) -}}
{{- if eq $shape.mode "standalone" }}{{ $pods = "single" }}{{ else if eq (mul $count (int $root.Values.pools)) 1 }}{{ $pods = "0" }}{{ end -}}
{{- $urls = append $urls (printf "%s://%s-%s.%s-svc.%s.svc%s" (include "sherd.scheme" $root) $full $pods $full $root.Release.Namespace $folder) -}}
{{- end -}}
{{ ternary $folder (join " " $urls) (eq (include "sherd.pods" $root) "1") }}
{{- end }}
