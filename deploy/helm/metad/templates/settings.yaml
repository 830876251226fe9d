{{- define "metad.settings" -}}
METAD_CLUSTER: {{ quote .Release.Name }}
METAD_MEMBERS: {{ include "metad.podNames" (list . .Values.initialMembers) }}
METAD_PARTITIONS: '{{ int .Values.partitions }}'
{{- with .Values.gatheredNamespaces }}
METAD_GATHERED_NAMESPACES: {{ join "," . | quote }}
{{- end }}
METAD_DATA_DIR: /data
METAD_HTTP_HOST: 0.0.0.0
METAD_HTTP_PORT: '8080'
METAD_PROBE_PORT: '9080'
{{- /* The Service must drop a pod before the node closes its port. */}}
METAD_STOP_DELAY: 5s
METAD_HTTP_TOKENS_FILE: /etc/metad/tokens.yml
{{- if .Values.secrets.tls }}
METAD_HTTP_TLS_CERT: /etc/metad-tls/tls.crt
METAD_HTTP_TLS_KEY: /etc/metad-tls/tls.key
{{- end }}
{{- if include "metad.tlsCa" . }}
NATS_TLS_CA: /etc/metad-tls/ca.crt
{{- end }}
{{- if .Values.secrets.fieldKeys }}
METAD_FIELD_KEYS_FILE: /etc/metad-field-keys/field-keys
{{- end }}
METAD_INBOX_PREFIX: '_INBOX.{namespace}'
{{- if eq (.Values.form | default "nested") "flat" }}
{{- fail "the flat form no longer exists: port the programs that need it and remove `form`. To keep the schemas that the flat form used by default, set `tables` to own" }}
{{- end }}
{{- $tables := .Values.tables | default "shared" }}
{{- if ne $tables "none" }}
METAD_TABLES: {{ $tables }}
{{- end }}
{{- $factor := .Values.replicationFactor | default "all" | toString }}
{{- if ne $factor "all" }}
{{- if eq $tables "own" }}
{{- fail "replicationFactor 3 or 5 needs shared tables: set tables to shared or none" }}
{{- end }}
METAD_REPLICAS: '{{ $factor }}'
{{- end }}
{{- with .Values.leaderZones }}
{{- if not $.Values.zoneLabel }}
{{- fail "leaderZones needs zoneLabel, from which each node learns its zone" }}
{{- end }}
METAD_LEADER_ZONES: {{ join "," . | quote }}
{{- end }}
{{- if include "metad.authority" (list .Values "databaseCa") }}
PGSSLROOTCERT: /etc/metad-database-ca/ca.crt
{{- /* With the default mode, a node would first try to connect without TLS. */}}
PGSSLMODE: verify-full
{{- end }}
{{- if include "metad.authority" (list .Values "extraCa") }}
NODE_EXTRA_CA_CERTS: /etc/metad-extra-ca/ca.crt
{{- end }}
NATS_URL: {{ quote .Values.nats.url }}
{{- $buckets := .Values.buckets | default dict }}
{{- if include "metad.usesNkey" . }}
NATS_NKEY: /etc/metad/nats.nk
{{- if and $buckets.url (not $buckets.ownCredentials) }}
{{- fail "buckets.url needs buckets.ownCredentials if nats.login is nkey" }}
{{- end }}
{{- else }}
NATS_CREDS: /etc/metad/nats.creds
{{- end }}
{{- with $buckets.url }}
METAD_BUCKET_NATS_URL: {{ quote . }}
{{- end }}
{{- with $buckets.domain }}
METAD_BUCKET_DOMAIN: {{ quote . }}
{{- end }}
{{- if or $buckets.url $buckets.ownCredentials }}
METAD_BUCKET_NATS_CREDS: /etc/metad/{{ if $buckets.ownCredentials }}buckets{{ else }}nats{{ end }}.creds
{{- end }}
{{- end }}
{{- define "metad.allSettings" -}}
{{ mergeOverwrite (include "metad.settings" . | fromYaml) .Values.settings | toYaml }}
{{- end -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ quote .Release.Name }}
  labels: {{ include "metad.chosen" . }}
data:
  {{- include "metad.allSettings" . | nindent 2 }}
