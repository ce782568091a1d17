{{- if .Values.serviceMonitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata: {{- include "balsa.metadata" (list . "") | nindent 2 }}
    {{- with .Values.serviceMonitor.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  # This selects the headless Service, which also lists the members that are not ready.
  selector: {{- include "balsa.allMembers" . | nindent 4 }}
  endpoints:
    - port: metrics
      path: /metrics
      interval: {{ .Values.serviceMonitor.interval }}
      relabelings:
        # etcd's alerting rules select jobs with "etcd" in their name, and take each job for one cluster.
        - {targetLabel: job, replacement: etcd-{{ .Release.Namespace }}-{{ include "balsa.name" . }}}
        {{- if (.Values.readReplicas).count }}
        # They would count replicas toward the quorum.
        - sourceLabels: [__meta_kubernetes_pod_label_app_kubernetes_io_component]
          regex: replica
          targetLabel: job
          replacement: {{ printf "replicas-%s-%s" .Release.Namespace (include "balsa.name" .) | replace "etcd" "kv" }}
        {{- end }}
{{- end }}
