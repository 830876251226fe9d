{{- /* The variables, mounts and volumes with which a job reaches the broker. */}}
{{- define "metad.jobEnv" -}}
- { name: NATS_URL, value: {{ .Values.nats.url | quote }} }
{{- if include "metad.usesNkey" . }}
- { name: NATS_NKEY, value: /etc/metad/operator.nk }
{{- else }}
- { name: NATS_CREDS, value: /etc/metad/operator.creds }
{{- end }}
{{- if include "metad.tlsCa" . }}
- { name: NATS_TLS_CA, value: /etc/metad-tls/ca.crt }
{{- end }}
{{- if and (include "metad.authority" (list .Values "extraCa")) (not .Values.backup.settings.NODE_EXTRA_CA_CERTS) }}
- { name: NODE_EXTRA_CA_CERTS, value: /etc/metad-extra-ca/ca.crt }
{{- end }}
{{- range $name, $value := .Values.backup.settings }}
- { name: {{ quote $name }}, value: {{ quote $value }} }
{{- end }}
{{- end }}
{{- define "metad.jobMounts" -}}
- { name: secrets, mountPath: /etc/metad, readOnly: true }
{{- if include "metad.tlsCa" . }}
- { name: tls, mountPath: /etc/metad-tls, readOnly: true }
{{- end }}
{{- if include "metad.authority" (list .Values "extraCa") }}
- { name: extra-ca, mountPath: /etc/metad-extra-ca, readOnly: true }
{{- end }}
{{- end }}
{{- define "metad.jobVolumes" -}}
- name: secrets
  secret: { secretName: {{ quote .Values.backup.secret }} }
{{- with include "metad.tlsCa" . }}
- name: tls
  secret: { secretName: {{ quote . }}, items: [{ key: ca.crt, path: ca.crt }] }
{{- end }}
{{- with include "metad.authority" (list .Values "extraCa") }}
- name: extra-ca
  {{ . }}
{{- end }}
{{- end }}
