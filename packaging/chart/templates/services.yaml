{{- /* Services and ingresses of S3 and of the console, and the service by which pods find each other. */}}
{{- $full := include "sherd.fullname" . }}
{{- $scheme := include "sherd.scheme" . }}
{{- $s3 := dict "suffix" "" "service" .Values.service "port" .Values.minioAPIPort "ingress" .Values.ingress }}
{{- $console := dict "suffix" "-console" "service" .Values.consoleService "port" .Values.minioConsolePort "ingress" .Values.consoleIngress }}
{{- range $face := list $s3 $console }}
{{- $service := $face.service }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $full }}{{ $face.suffix }}
  labels: {{- include "sherd.labels" $ | nindent 4 }}
    {{- if not $face.suffix }}
    monitoring: "true"
    {{- end }}
  {{- with $service.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ $service.type }}
  selector: {{- include "sherd.selector" $ | nindent 4 }}
  ports:
    - name: {{ $scheme }}
      port: {{ $service.port }}
      targetPort: {{ $face.port }}
      {{- if and (eq $service.type "NodePort") $service.nodePort }}
      nodePort: {{ $service.nodePort }}
      {{- end }}
  {{- with $service.clusterIP }}
  clusterIP: {{ . }}
  {{- end }}
  {{- with $service.externalIPs }}
  externalIPs: {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- if ne $service.type "ClusterIP" }}
  externalTrafficPolicy: {{ $service.externalTrafficPolicy }}
  {{- end }}
  {{- if eq $service.type "LoadBalancer" }}
  {{- with $service.loadBalancerIP }}
  loadBalancerIP: {{ . }}
  {{- end }}
  {{- with $service.loadBalancerSourceRanges }}
  loadBalancerSourceRanges: {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- end }}
{{- $ingress := $face.ingress }}
{{- if $ingress.enabled }}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: {{ $full }}{{ $face.suffix }}
  labels: {{- include "sherd.labels" $ | nindent 4 }}
    {{- with $ingress.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  {{- with $ingress.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- with $ingress.ingressClassName }}
  ingressClassName: {{ . }}
  {{- end }}
  {{- with $ingress.tls }}
  tls: {{- toYaml . | nindent 4 }}
  {{- end }}
  rules:
    {{- range $ingress.hosts | default (list "") }}
    - http:
        paths:
          - path: {{ $ingress.path }}
            pathType: Prefix
            backend:
              service:
                name: {{ $full }}{{ $face.suffix }}
                port:
                  number: {{ $service.port }}
      {{- with . }}
      host: {{ tpl . $ | quote }}
      {{- end }}
    {{- end }}
{{- end }}
{{- end }}
{{- if contains "distributed" (include "sherd.modes" .) }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $full }}-svc
  labels: {{- include "sherd.labels" . | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true # pods find each other before any of them is ready
  selector: {{- include "sherd.selector" . | nindent 4 }}
  ports:
    - name: {{ $scheme }}
      port: {{ .Values.service.port }}
      targetPort: {{ .Values.minioAPIPort }}
{{- end }}
