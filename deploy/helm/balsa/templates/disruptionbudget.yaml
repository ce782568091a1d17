{{- if .Values.podDisruptionBudget.enabled }}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {{- include "balsa.metadata" (list . "") | nindent 2 }}
spec:
  # With one or two members, the quorum needs all of them.
  maxUnavailable: {{ ternary 1 0 (gt (int .Values.replicas) 2) }}
  selector:
    matchLabels: {{- include "balsa.members" . | nindent 6 }}
{{- end }}
