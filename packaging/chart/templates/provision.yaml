{{- /* A job that makes the buckets, policies, users and access keys of the values with mc, after each installation and
upgrade. Doing it again changes nothing. */}}
{{- if or .Values.buckets .Values.policies .Values.users .Values.svcaccts .Values.customCommands }}
{{- $full := include "sherd.fullname" . }}
apiVersion: v1
kind: Secret # custom commands may hold secrets, too
metadata:
  name: {{ $full }}-provision
  labels: {{- include "sherd.labels" . | nindent 4 }}
type: Opaque
stringData:
  {{- range $kind, $all := dict "USER" .Values.users "KEY" .Values.svcaccts }}
  {{- range $i, $one := $all }}
  {{- if not $one.existingSecret }}
  {{ $kind }}_{{ $i }}: {{ $one.secretKey | quote }}
  {{- end }}
  {{- end }}
  {{- end }}
  {{- range .Values.policies }}
  policy-{{ .name }}.json: {{ include "sherd.policy" .statements | quote }}
  {{- end }}
  {{- range $i, $key := .Values.svcaccts }}
  {{- with $key.policy }}
  key-{{ $i }}.json: {{ include "sherd.policy" .statements | quote }}
  {{- end }}
  {{- end }}
  run.sh: |
    set -eu
    mc() { command mc {{ if .Values.postJob.insecure }}--insecure {{ end }}--config-dir /tmp/mc "$@"; }
    until mc alias set myminio "$URL" "$ROOT_USER" "$ROOT_PASSWORD" > /dev/null; do sleep 2; done
    mc ready myminio
    {{- range .Values.buckets }}
    {{- $bucket := printf "myminio/%s" (tpl .name $) | squote }}
    mc mb --ignore-existing {{ if .objectlocking }}--with-lock {{ end }}{{ $bucket }}
    {{- if and .versioning (not .objectlocking) }}
    mc version enable {{ $bucket }}
    {{- end }}
    {{- with .policy }}
    mc anonymous set {{ . }} {{ $bucket }}
    {{- end }}
    {{- end }}
    {{- range .Values.policies }}
    mc admin policy create myminio {{ .name }} /config/policy-{{ .name }}.json
    {{- end }}
    {{- range $i, $user := .Values.users }}
    mc admin user info myminio {{ $user.accessKey | squote }} > /dev/null 2>&1 ||
      mc admin user add myminio {{ $user.accessKey | squote }} "$USER_{{ $i }}"
    {{- with $user.policy }}
    mc admin policy attach myminio {{ . | squote }} --user {{ $user.accessKey | squote }}
    {{- end }}
    {{- end }}
    {{- range $i, $key := .Values.svcaccts }}
    mc admin accesskey info myminio {{ $key.accessKey | squote }} > /dev/null 2>&1 ||
      mc admin accesskey create myminio {{ $key.user | squote }} --access-key {{ $key.accessKey | squote }} \
        --secret-key "$KEY_{{ $i }}"{{ if $key.policy }} --policy /config/key-{{ $i }}.json{{ end }}
    {{- end }}
    {{- range .Values.customCommands }}
    mc {{ .command }}
    {{- end }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $full }}-post-job
  labels: {{- include "sherd.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: post-install,post-upgrade
    helm.sh/hook-delete-policy: hook-succeeded,before-hook-creation
    {{- with .Values.postJob.annotations }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  template:
    metadata:
      labels:
        app: {{ include "sherd.name" . }}-job
        release: {{ .Release.Name }}
        {{ include "sherd.name" . }}-client: "true" # what the NetworkPolicy asks for
      {{- with .Values.postJob.podAnnotations }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      restartPolicy: OnFailure
      automountServiceAccountToken: false
      enableServiceLinks: false # a service named sherd would give variables that look like settings
      {{- if .Values.securityContext.enabled }}
      securityContext: {{- omit .Values.securityContext "enabled" | toYaml | nindent 8 }}
      {{- end }}
      {{- with .Values.imagePullSecrets }}
      imagePullSecrets: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- range $key := list "nodeSelector" "affinity" "tolerations" }}
      {{- with index $.Values.postJob $key }}
      {{ $key }}: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- end }}
      containers:
        - name: provision
          image: {{ .Values.postJob.image | default (include "sherd.image" .) }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          command: [/bin/sh, /config/run.sh]
          securityContext: {{- include "sherd.containerSecurityContext" . | nindent 12 }}
          env:
            {{- if .Values.tls.enabled }}
            - name: SSL_CERT_DIR # beside the bundle of the image
              value: /authorities
            {{- end }}
            - name: URL
              value: {{ include "sherd.scheme" . }}://{{ .Values.postJob.host | default $full }}:{{ .Values.service.port }}
            {{- include "sherd.fromSecret" (list "ROOT_USER" (include "sherd.secret" .) "rootUser") | nindent 12 }}
            {{- include "sherd.fromSecret" (list "ROOT_PASSWORD" (include "sherd.secret" .) "rootPassword") | nindent 12 }}
            {{- range $kind, $all := dict "USER" .Values.users "KEY" .Values.svcaccts }}
            {{- range $i, $one := $all }}
            {{- $variable := printf "%s_%d" $kind $i }}
            {{- if $one.existingSecret }}
            {{- include "sherd.fromSecret" (list $variable (tpl $one.existingSecret $) $one.existingSecretKey) | nindent 12 }}
            {{- else }}
            {{- include "sherd.fromSecret" (list $variable (printf "%s-provision" $full) $variable) | nindent 12 }}
            {{- end }}
            {{- end }}
            {{- end }}
          volumeMounts:
            - name: config
              mountPath: /config
            - name: tmp
              mountPath: /tmp
            {{- if .Values.tls.enabled }}
            - name: authorities
              mountPath: /authorities
            {{- end }}
      volumes:
        - name: config
          secret:
            secretName: {{ $full }}-provision
        {{- if .Values.tls.enabled }}
        - name: authorities
          projected:
            sources:
              - secret:
                  name: {{ include "sherd.certificate" . }}
                  optional: true # not every secret has ca.crt
                  items:
                    - key: {{ ternary "tls.crt" .Values.tls.publicCrt (eq (include "sherd.certManager" .) "true") }}
                      path: server-certificate.crt
                    - key: ca.crt
                      path: server-authority.crt
              {{- with .Values.trustedCertsSecret }}
              - secret:
                  name: {{ . }}
              {{- end }}
        {{- end }}
        - name: tmp
          emptyDir: {}
{{- end }}

{{- /* A policy as JSON. Values give a condition as `- StringEquals: '"aws:username": "alice"'`. */}}
{{- define "sherd.policy" }}
{{- $statements := list }}
{{- range . }}
{{- $statement := dict "Effect" (.effect | default "Allow") "Action" .actions "Resource" .resources }}
{{- $conditions := dict }}
{{- range .conditions }}
{{- range $operator, $text := . }}
{{- $_ := set $conditions $operator (ternary $text (printf "{%s}" $text) (hasPrefix "{" (trim $text)) | fromJson) }}
{{- end }}
{{- end }}
{{- if $conditions }}{{ $_ := set $statement "Condition" $conditions }}{{ end }}
{{- $statements = append $statements $statement }}
{{- end }}
{{- dict "Version" "2012-10-17" "Statement" $statements | toJson }}
{{- end }}
