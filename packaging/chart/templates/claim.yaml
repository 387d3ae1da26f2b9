{{- /* The volume of one pod. Those of several pods are claimed by the StatefulSet. */}}
{{- if and (contains "standalone" (include "sherd.modes" .)) .Values.persistence.enabled (not .Values.persistence.existingClaim) }}
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ include "sherd.fullname" . }}
  labels: {{- include "sherd.labels" . | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep # `helm uninstall` deletes no objects
    {{- with .Values.persistence.annotations }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  accessModes: [{{ .Values.persistence.accessMode | quote }}]
  resources:
    requests:
      storage: {{ .Values.persistence.size }}
  {{- with .Values.persistence.storageClass }}
  storageClassName: {{ ternary "" . (eq . "-") | quote }}
  {{- end }}
  {{- with .Values.persistence.volumeName }}
  volumeName: {{ . }}
  {{- end }}
{{- end }}
