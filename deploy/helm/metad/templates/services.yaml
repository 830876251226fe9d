# This headless service gives each node a DNS name and lets Prometheus find it. Nodes communicate
# with each other only over NATS.
apiVersion: v1
kind: Service
metadata:
  name: {{ quote .Release.Name }}
  labels: {{ include "metad.chosen" . }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{ include "metad.chosen" . }}
  ports:
    - { name: http, port: 8080, targetPort: http }
    - { name: probes, port: 9080, targetPort: probes }
---
# This service routes HTTP clients to any ready node.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-http
  labels: {{ include "metad.chosen" . }}
spec:
  selector: {{ include "metad.chosen" . }}
  ports:
    - { name: http, port: 8080, targetPort: http }
