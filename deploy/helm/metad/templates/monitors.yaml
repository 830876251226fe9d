{{- if .Values.monitors.enabled }}
{{- $labels := merge (dict) .Values.monitors.labels (include "metad.chosen" . | fromYaml) }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ quote .Release.Name }}
  labels: {{ toJson $labels }}
spec:
  # The alert rules select the job `metad`.
  jobLabel: app.kubernetes.io/name
  selector:
    matchLabels: {{ include "metad.chosen" . }}
  endpoints:
    - port: probes
      path: /metrics
      scheme: {{ ternary "https" "http" (ne .Values.secrets.tls "") }}
      authorization:
        credentials: { name: {{ quote .Values.monitors.tokenSecret }}, key: token }
      {{- with .Values.secrets.tls }}
      tlsConfig:
        serverName: {{ $.Release.Name }}-http
        {{- if include "metad.tlsCa" $ }}
        ca: { secret: { name: {{ quote . }}, key: ca.crt } }
        {{- else if include "metad.authority" (list $.Values "extraCa") }}
        {{- $ca := $.Values.extraCa }}
        ca: { {{ if $ca.secret }}secret{{ else }}configMap{{ end }}: { name: {{ or $ca.secret $ca.configMap | quote }}, key: {{ $ca.key | default "ca.crt" | quote }} } }
        {{- end }}
      {{- end }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ quote .Release.Name }}
  labels: {{ toJson $labels }}
spec:
{{ .Files.Get "files/alerts.yml" | indent 2 }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}-dashboard
  labels: { grafana_dashboard: '1' }
data:
  metad.json: |
{{ .Files.Get "files/dashboard.json" | indent 4 }}
{{- end }}
