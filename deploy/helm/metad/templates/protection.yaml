{{- if .Values.networkPolicy.enabled }}
# Anyone may reach the HTTP API, which requires a token. Only the monitoring namespace and the
# kubelet may reach the probe port.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ quote .Release.Name }}
  labels: {{ include "metad.chosen" . }}
spec:
  podSelector:
    matchLabels: {{ include "metad.chosen" . }}
  policyTypes: [Ingress]
  ingress:
    - ports: [{ port: http }]
    - ports: [{ port: probes }]
      from:
        - namespaceSelector:
            matchLabels: { kubernetes.io/metadata.name: {{ quote .Values.networkPolicy.monitoringNamespace }} }
---
{{- end }}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ quote .Release.Name }}
  labels: {{ include "metad.chosen" . }}
spec:
  # Evict at most one node at a time, so that a majority keeps running.
  maxUnavailable: 1
  selector:
    matchLabels: {{ include "metad.chosen" . }}
