{{/* A resize (docs/deploy/kubernetes.md). While it runs, the release has the pods and volumes of both shapes. */}}

{{/* The values that a resize can change, as JSON. Takes a dict that has them. */}}
{{- define "sherd.shape" -}}
{{- if eq .mode "distributed" -}}
{{ dict "mode" .mode "replicas" (int .replicas) "drivesPerNode" (int .drivesPerNode) | toJson }}
{{- else -}}
{{ dict "mode" "standalone" "replicas" 1 "drivesPerNode" 1 | toJson }}
{{- end -}}
{{- end }}

{{- define "sherd.resizeState" -}}
{{- $state := (.Values.resizeFrom | default dict).state | default "running" -}}
{{- if not (has $state (list "pending" "running" "done")) -}}
{{- fail "resizeFrom.state must be pending, running or done" -}}
{{- end -}}
{{ $state }}
{{- end }}

{{/* A JSON list: the wanted shape, and during a resize the old one. */}}
{{- define "sherd.shapes" -}}
{{- $new := include "sherd.shape" .Values -}}
{{- $old := include "sherd.shape" (merge (dict) (.Values.resizeFrom | default dict) (pick .Values "mode" "replicas" "drivesPerNode")) -}}
{{- $isResizing := and (ne $old $new) (ne (include "sherd.resizeState" .) "done") -}}
[{{ $new }}{{ if $isResizing }},{{ $old }}{{ end }}]
{{- end }}

{{/* The modes that have pods, separated by spaces. */}}
{{- define "sherd.modes" -}}
{{- $modes := list -}}
{{- range include "sherd.shapes" . | fromJsonArray }}{{ $modes = append $modes .mode }}{{ end -}}
{{ $modes | uniq | sortAlpha | join " " }}
{{- end }}

{{/* The pods of one pool in the larger shape. 0 if there is no StatefulSet. */}}
{{- define "sherd.poolPods" -}}
{{- $pods := 0 -}}
{{- range include "sherd.shapes" . | fromJsonArray -}}
{{- if eq .mode "distributed" }}{{ $pods = max $pods (int .replicas) }}{{ end -}}
{{- end -}}
{{ $pods }}
{{- end }}

{{/* The shape that a container's arguments name, also in MinIO's chart. Takes the root context, the container and a mode. */}}
{{- define "sherd.liveShape" -}}
{{- $full := include "sherd.fullname" (index . 0) -}}
{{- $words := pick (index . 1) "command" "args" | toJson -}}
{{- $pods := regexFindAll "\\d+" (regexFind "-\\{\\d+\\.{3}\\d+\\}\\." $words | default "0...0") 2 -}}
{{- $drives := regexFindAll "\\d+" (regexFind "-\\{0\\.{3}\\d+\\}[^.]" $words | default "0...0") 2 -}}
{{- $mode := ternary "standalone" (index . 2) (contains (printf "//%s-single." $full) $words) -}}
{{- $replicas := add1 (sub (int (last $pods)) (int (first $pods))) -}}
{{ include "sherd.shape" (dict "mode" $mode "replicas" $replicas "drivesPerNode" (add1 (int (last $drives)))) }}
{{- end }}

{{/* Refuses an upgrade that would change the shape unasked, or take pods or volumes from a resize that may need them. */}}
{{- define "sherd.checkResize" -}}
{{- $full := include "sherd.fullname" . -}}
{{- $shapes := include "sherd.shapes" . | fromJsonArray -}}
{{- $isNumberedAnew := ne (toJson (omit (first $shapes) "drivesPerNode")) (toJson (omit (last $shapes) "drivesPerNode")) -}}
{{- if and $isNumberedAnew (gt (int .Values.pools) 1) -}}
{{- fail "with several pools, a resize can change only drivesPerNode: pods are numbered through all pools" -}}
{{- end -}}
{{- if and (rest $shapes) (gt (int .Values.pendingPools) 0) -}}
{{- fail "a pool cannot be added during a resize: when that is done, set resizeFrom.state=done" -}}
{{- end -}}

{{- /* A StatefulSet that was deleted to get other volumes has left its pods behind. */ -}}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace $full -}}
{{- $member := dig "spec" "template" dict $set | default (lookup "v1" "Pod" .Release.Namespace (printf "%s-%s" $full (include "sherd.firstPod" .))) -}}
{{- $pod := $member | default (dig "spec" "template" dict (lookup "apps/v1" "Deployment" .Release.Namespace $full)) -}}
{{- if and $pod .Values.persistence.enabled -}}
{{- $container := first $pod.spec.containers -}}
{{- $live := include "sherd.liveShape" (list . $container (ternary "standalone" "distributed" (empty $member))) | fromJson -}}
{{- $livePods := int (dig "spec" "replicas" $live.replicas $set) -}}
{{- include "sherd.checkRunningResize" (list . $live $container $livePods) -}}
{{- include "sherd.checkConfirmation" (list . $live $livePods) -}}
{{- include "sherd.checkClaims" (list . $set) -}}
{{- end -}}
{{- end }}

{{/* The chart cannot ask the server whether a resize is done. Takes the root context, and the live shape, container and pods. */}}
{{- define "sherd.checkRunningResize" -}}
{{- $root := index . 0 -}}
{{- $shapes := include "sherd.shapes" $root | fromJsonArray -}}
{{- $isSameShape := eq (toJson (index . 1)) (toJson (first $shapes)) -}}
{{- $isEnded := and $isSameShape (eq (include "sherd.resizeState" $root) "done") -}}
{{- $arguments := list -}}
{{- range $shapes }}{{ $arguments = append $arguments (include "sherd.drives" (list $root .)) }}{{ end -}}
{{- $keepsPods := or (not (contains "distributed" (include "sherd.modes" $root))) (ge (int (include "sherd.replicas" $root)) (index . 3)) -}}
{{- range (index . 2).env -}}
{{- if and (eq .name "SHERD_RESIZE_FROM") (not $isEnded) (not (and (rest $shapes) (has .value $arguments) $keepsPods)) -}}
{{- fail "a resize has begun, and may need the pods and volumes of both shapes. Keep its values until `sherd status` says that it is done, then add --set resizeFrom.state=done" -}}
{{- end -}}
{{- end -}}
{{- end }}

{{/* Takes the root context, and the live shape and number of pods. */}}
{{- define "sherd.checkConfirmation" -}}
{{- $root := index . 0 -}}
{{- $live := index . 1 -}}
{{- $shapes := include "sherd.shapes" $root | fromJsonArray -}}
{{- $new := first $shapes -}}
{{- if ne (toJson $live) (toJson $new) -}}
{{- $addsPods := and (eq $live.mode $new.mode) (gt (max (int $live.replicas) (int $new.replicas)) (index . 2)) -}}
{{- $state := ternary "pending" "running" $addsPods -}}
{{- if or (ne (toJson $live) (toJson (last $shapes))) (ne $state (include "sherd.resizeState" $root)) -}}
{{- $line := printf "resizeFrom.mode=%s,resizeFrom.replicas=%d,resizeFrom.drivesPerNode=%d,resizeFrom.state=%s" $live.mode (int $live.replicas) (int $live.drivesPerNode) $state -}}
{{- $next := ternary "\nWhen all pods are updated, upgrade again with --set resizeFrom.state=running" "" $addsPods -}}
{{- fail (printf "these values change the shape of the store, which moves every object. To resize it, add\n  --set %s%s" $line $next) -}}
{{- end -}}
{{- end -}}
{{- end }}

{{/* Takes the root context and the live StatefulSet. */}}
{{- define "sherd.checkClaims" -}}
{{- $root := index . 0 -}}
{{- $live := list -}}
{{- range dig "spec" "volumeClaimTemplates" list (index . 1) }}{{ $live = append $live .metadata.name }}{{ end -}}
{{- $wanted := include "sherd.volumes" $root -}}
{{- if and $live $wanted (ne (join " " $live) $wanted) -}}
{{- $full := include "sherd.fullname" $root -}}
{{- $steps := list (printf "kubectl delete -n %s statefulset/%s --cascade=orphan" $root.Release.Namespace $full) "repeat this upgrade, without --wait" -}}
{{- if ne (len (concat $live (splitList " " $wanted) | uniq)) (len $live) -}}
{{- $first := printf "%s-%s" $full (include "sherd.firstPod" $root) -}}
{{- $steps = append $steps (printf "kubectl delete -n %s pod/%s, wait until it is ready again, and so on with each pod in rising order" $root.Release.Namespace $first) -}}
{{- end -}}
{{- fail (printf "Kubernetes cannot change the volumes of a StatefulSet. Replace it while its pods keep running:\n  %s" (join "\n  " $steps)) -}}
{{- end -}}
{{- end }}
