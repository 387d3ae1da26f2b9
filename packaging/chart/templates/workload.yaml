{{- /* The pods: a StatefulSet for several (mode distributed), a Deployment for one. A resize between them has both. */}}
{{- if .Values.etcd.endpoints }}
{{- fail "etcd.endpoints: sherd has no federation" }}
{{- end }}
{{- if contains "minio/minio" .Values.image.repository }}
{{- fail "the values name MinIO's image: add --set image.repository=… --set image.tag=… with those of sherd" }}
{{- end }}
{{- include "sherd.checkTakeover" . }}
{{- include "sherd.checkResize" . }}
{{- $full := include "sherd.fullname" . }}
{{- $health := dict "port" (int .Values.minioAPIPort) "scheme" (include "sherd.scheme" . | upper) }}
{{- range $mode := splitList " " (include "sherd.modes" .) }}
{{- with $ }}
{{- $isSet := eq $mode "distributed" }}
{{- $volumes := splitList " " (ternary (include "sherd.volumes" .) "export" $isSet) }}
---
apiVersion: apps/v1
kind: {{ ternary "StatefulSet" "Deployment" $isSet }}
metadata:
  name: {{ $full }}
  labels: {{- include "sherd.labels" . | nindent 4 }}
    {{- with .Values.additionalLabels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  {{- with .Values.additionalAnnotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  replicas: {{ ternary (include "sherd.replicas" .) 1 $isSet }}
  selector:
    matchLabels: {{- include "sherd.selector" . | nindent 6 }}
  {{- if $isSet }}
  serviceName: {{ $full }}-svc
  podManagementPolicy: Parallel
  {{- include "sherd.checkExpansion" (list . (lookup "apps/v1" "StatefulSet" .Release.Namespace $full)) }}
  {{- if gt (int .Values.removedPools) 0 }}
  {{- if semverCompare "<1.27.0-0" .Capabilities.KubeVersion.Version }}
  {{- fail "removedPools needs Kubernetes 1.27 or later" }}
  {{- end }}
  ordinals:
    start: {{ include "sherd.firstPod" . }}
  {{- end }}
  updateStrategy:
    type: {{ .Values.statefulSetUpdate.updateStrategy }}
  {{- else }}
  strategy:
    type: Recreate # the next server waits until the drives are free, so the old one has to end first
  {{- end }}
  template:
    metadata:
      labels: {{- include "sherd.selector" . | nindent 8 }}
        {{- with .Values.podLabels }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      annotations:
        {{- if not .Values.ignoreChartChecksums }}
        {{- $settings := list .Values.rootUser .Values.rootPassword .Values.existingSecret .Values.environment .Values.oidc }}
        {{- /* Short, because a whole hash would confirm a guessed password to whoever may read pods. */}}
        checksum/settings: {{ $settings | toJson | sha256sum | trunc 4 | quote }}
        {{- end }}
        {{- with .Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      {{- if and (not $isSet) (ne (include "sherd.pods" .) "1") }}
      hostname: {{ $full }}-single
      subdomain: {{ $full }}-svc
      {{- end }}
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ . }}
      {{- end }}
      {{- with .Values.runtimeClassName }}
      runtimeClassName: {{ . }}
      {{- end }}
      {{- with .Values.imagePullSecrets }}
      imagePullSecrets: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- if .Values.securityContext.enabled }}
      securityContext: {{- omit .Values.securityContext "enabled" | toYaml | nindent 8 }}
      {{- end }}
      {{- if .Values.serviceAccount.create }}
      serviceAccountName: {{ .Values.serviceAccount.name }}
      {{- end }}
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds | default 90 }}
      containers:
        - name: {{ include "sherd.name" . }}
          image: {{ include "sherd.image" . }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args:
            - server
            - --address=:{{ .Values.minioAPIPort }}
            - --console-address=:{{ .Values.minioConsolePort }}
            - --certs-dir={{ .Values.certsPath }}
            {{- range .Values.extraArgs }}
            - {{ . | quote }}
            {{- end }}
            {{- range splitList " " (include "sherd.drives" (list . (include "sherd.shape" .Values | fromJson))) }}
            - {{ . | quote }}
            {{- end }}
          env: {{- include "sherd.environment" . | trim | nindent 12 }}
          ports:
            - name: {{ include "sherd.scheme" . }}
              containerPort: {{ .Values.minioAPIPort }}
            - name: {{ include "sherd.scheme" . }}-console
              containerPort: {{ .Values.minioConsolePort }}
          {{- if ne (include "sherd.pods" .) "1" }}
          lifecycle:
            preStop: # proxies keep sending new connections to a terminating pod until they have updated their endpoints
              exec: { command: [sleep, "5"] }
          {{- end }}
          startupProbe:
            httpGet: {{ merge (dict "path" "/minio/health/live") $health | toJson }}
            periodSeconds: 5
            failureThreshold: {{ div (int (.Values.startupSeconds | default 600)) 5 }}
          livenessProbe:
            httpGet: {{ merge (dict "path" "/minio/health/live") $health | toJson }}
            periodSeconds: 20
            timeoutSeconds: 10
            failureThreshold: 6
          readinessProbe: # passes when the drives of the pod have caught up: a rolling update waits for that
            httpGet: {{ merge (dict "path" "/minio/health/ready") $health | toJson }}
            periodSeconds: 5
            timeoutSeconds: 5
          resources: {{- toYaml .Values.resources | nindent 12 }}
          securityContext: {{- include "sherd.containerSecurityContext" . | nindent 12 }}
          volumeMounts:
            - name: tmp
              mountPath: /tmp
            {{- range $name := $volumes }}
            - name: {{ $name }}
              mountPath: {{ $.Values.mountPath }}{{ trimPrefix "export" $name }}
              {{- with $.Values.persistence.subPath }}
              subPath: {{ . }}
              {{- end }}
            {{- end }}
            {{- if .Values.extraSecret }}
            - name: settings
              mountPath: /tmp/minio-config-env
            {{- end }}
            {{- if .Values.tls.enabled }}
            - name: certificate
              mountPath: {{ .Values.certsPath }}
            - name: issuer
              mountPath: /etc/sherd/issuer
            {{- end }}
            {{- if .Values.trustedCertsSecret }}
            - name: authorities
              mountPath: {{ printf "%s/CAs" .Values.certsPath | clean }}
            {{- end }}
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
        {{- with .Values.extraContainers }}
        {{- ternary (tpl (toString .) $) (toYaml .) (kindIs "string" .) | nindent 8 }}
        {{- end }}
      affinity: {{- include "sherd.affinity" . | nindent 8 }}
      {{- range $key := list "nodeSelector" "tolerations" "topologySpreadConstraints" }}
      {{- with index $.Values $key }}
      {{ $key }}: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- end }}
      volumes:
        - name: tmp
          emptyDir: {}
        {{- if not (and $isSet .Values.persistence.enabled) }}
        {{- range $name := $volumes }}
        - name: {{ $name }}
          {{- if $.Values.persistence.enabled }}
          persistentVolumeClaim:
            claimName: {{ $.Values.persistence.existingClaim | default $full }}
          {{- else }}
          emptyDir: {}
          {{- end }}
        {{- end }}
        {{- end }}
        {{- with .Values.extraSecret }}
        - name: settings
          secret:
            secretName: {{ . }}
        {{- end }}
        {{- if .Values.tls.enabled }}
        {{- $made := eq (include "sherd.certManager" .) "true" }}
        - name: certificate
          secret:
            secretName: {{ include "sherd.certificate" . }}
            items:
              - key: {{ ternary "tls.crt" .Values.tls.publicCrt $made }}
                path: public.crt
              - key: {{ ternary "tls.key" .Values.tls.privateKey $made }}
                path: private.key
        {{- /* Pods receive a renewed certificate at different times, so each pod must trust the issuer. The file stays
        out of the folder CAs, which also decides whose client certificates can sign in. */}}
        - name: issuer
          secret:
            secretName: {{ include "sherd.certificate" . }}
            optional: true # not every secret has ca.crt
            items:
              - key: ca.crt
                path: ca.crt
        {{- end }}
        {{- with .Values.trustedCertsSecret }}
        - name: authorities
          secret:
            secretName: {{ . }}
        {{- end }}
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  {{- if and $isSet .Values.persistence.enabled }}
  volumeClaimTemplates:
    {{- range $name := $volumes }}
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: {{ $name }}
        {{- with $.Values.persistence.annotations }}
        annotations: {{- toYaml . | nindent 10 }}
        {{- end }}
      spec:
        accessModes: [{{ $.Values.persistence.accessMode | quote }}]
        {{- with $.Values.persistence.storageClass }}
        storageClassName: {{ . }}
        {{- end }}
        resources:
          requests:
            storage: {{ $.Values.persistence.size }}
    {{- end }}
  {{- end }}
{{- end }}
{{- end }}
