{{- /* The administrator. What was made up at the installation stays. */}}
{{- if not .Values.existingSecret }}
{{- $kept := (lookup "v1" "Secret" .Release.Namespace (include "sherd.fullname" .)).data | default dict }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "sherd.fullname" . }}
  labels: {{- include "sherd.labels" . | nindent 4 }}
type: Opaque
data:
  rootUser: {{ .Values.rootUser | toString | b64enc | default $kept.rootUser | default (randAlphaNum 20 | b64enc) }}
  rootPassword: {{ .Values.rootPassword | toString | b64enc | default $kept.rootPassword | default (randAlphaNum 40 | b64enc) }}
{{- end }}
{{- /* The secret of the nodes. Immutable, because a tool that renders without looking at the cluster would make up
another one each time, and pods with different secrets cannot reach each other. */}}
{{- if and (include "sherd.setsClusterSecret" .) (not .Values.existingClusterSecret) }}
{{- $name := printf "%s-cluster" (include "sherd.fullname" .) }}
{{- $kept := (lookup "v1" "Secret" .Release.Namespace $name).data | default dict }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  labels: {{- include "sherd.labels" . | nindent 4 }}
type: Opaque
immutable: true
data:
  clusterSecret: {{ $kept.clusterSecret | default (randAlphaNum 40 | b64enc) }}
{{- end }}
{{- /* Settings of the server that are secrets. Many may read pods who may not read these. */}}
{{- with include "sherd.secretSettings" . | fromJson }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "sherd.fullname" $ }}-settings
  labels: {{- include "sherd.labels" $ | nindent 4 }}
type: Opaque
data:
  {{- range $name, $value := . }}
  {{ $name }}: {{ b64enc $value | quote }}
  {{- end }}
{{- end }}
