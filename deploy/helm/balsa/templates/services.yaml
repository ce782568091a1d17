{{- include "balsa.services" . }}

{{- define "balsa.services" -}}
# Clients use this Service. It routes to any member that is ready.
apiVersion: v1
kind: Service
metadata: {{- include "balsa.metadata" (list . "") | nindent 2 }}
  {{- with .Values.service.annotations }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  selector: {{- include "balsa.members" . | nindent 4 }}
  ports:
    - {name: client, port: 2379, targetPort: client}
---
# This Service gives each member its host name.
apiVersion: v1
kind: Service
metadata: {{- include "balsa.metadata" (list . "-peers") | nindent 2 }}
    {{ include "balsa.component" . }}
spec:
  clusterIP: None
  # Members need these names to find each other, and are ready only after that.
  publishNotReadyAddresses: true
  selector: {{- include "balsa.members" . | nindent 4 }}
  ports:
    - {name: client, port: 2379, targetPort: client}
    - {name: peer, port: 2380, targetPort: peer}
    - {name: metrics, port: 2381, targetPort: metrics}
{{- end }}
