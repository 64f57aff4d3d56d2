# Gives each node a name. Nodes must find each other before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-nodes
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "fleet.labels" . | nindent 4 }}
  ports:
    - {name: grpc, port: 7000}
    - {name: gossip, port: 7000, protocol: UDP}
---
# For clients: any node that is ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}
spec:
  selector: {{- include "fleet.labels" . | nindent 4 }}
  ports:
    - {name: grpc, port: 7000}
    - {name: http, port: 8000}
