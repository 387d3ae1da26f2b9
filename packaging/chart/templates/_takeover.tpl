{{/* The takeover of a release of MinIO's chart (docs/deploy/kubernetes.md). */}}

{{/* "true" if a pod or a pod template runs MinIO. Only MinIO's chart sets a command, and it may run sherd's image. */}}
{{- define "sherd.runsMinio" -}}
{{- $container := first (dig "spec" "containers" (list dict) .) -}}
{{- if and $container.command (not (hasPrefix "sherd" (base $container.image))) }}true{{ end -}}
{{- end }}

{{/* sherd cannot join MinIO's nodes, so a rolling update would wait for ever for its first pod. */}}
{{- define "sherd.checkTakeover" -}}
{{- $full := include "sherd.fullname" . -}}
{{- $namespace := .Release.Namespace -}}
{{- $set := lookup "apps/v1" "StatefulSet" $namespace $full -}}
{{- /* The status also counts the pods that are still stopping. */ -}}
{{- $pods := max (dig "spec" "replicas" 0 $set) (dig "status" "replicas" 0 $set) -}}
{{- if and (gt $pods 0) (include "sherd.runsMinio" (dig "spec" "template" dict $set)) -}}
{{- $steps := list
  "check the cluster while MinIO runs (docs/migrate/in-place.md), and stop its clients"
  (printf "kubectl scale -n %s statefulset/%s --replicas 0" $namespace $full)
  (printf "kubectl wait -n %s pod -l app=%s,release=%s --for delete --timeout 10m" $namespace (include "sherd.name" .) .Release.Name)
  "repeat this upgrade. If Helm reports a conflict on .spec.replicas, add --force-conflicts" -}}
{{- fail (printf "MinIO and sherd cannot be nodes of one cluster, so all pods must stop first. The volumes stay:\n  %s" (join "\n  " $steps)) -}}
{{- end -}}
{{- end }}
