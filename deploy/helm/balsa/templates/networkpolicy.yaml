{{- if .Values.networkPolicy.enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {{- include "balsa.metadata" (list . "") | nindent 2 }}
spec:
  podSelector: {{- include "balsa.allMembers" . | nindent 4 }}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: 2380}]
      from:
        - podSelector: {{- include "balsa.allMembers" . | nindent 12 }}
    - ports: [{port: 2379}]
      from:
        # Hooks and joining members are clients too.
        - podSelector:
            matchLabels: {{- include "balsa.release" . | nindent 14 }}
        {{- range .Values.networkPolicy.clients }}
        - {{ toJson . }}
        {{- end }}
    {{- /* A rule with an empty list would admit everyone. */}}
    {{- with .Values.networkPolicy.metrics }}
    - ports: [{port: 2381}]
      from: {{ toJson . }}
    {{- end }}
{{- end }}
