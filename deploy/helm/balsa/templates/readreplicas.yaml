{{- /* Read replicas use the voters' templates, with a context in which their own values replace the voters'. */ -}}
{{- if include "balsa.readReplicas" . | int }}
{{- if (.Values.backup).autoRestore }}
{{- fail "backup.autoRestore would make the read replicas voters: turn it off, or set readReplicas.count=0" }}
{{- end }}
{{- /* A StatefulSet with a name of more than 52 characters cannot create pods. */}}
{{- if gt (len (include "balsa.name" .)) 44 }}
{{- fail "read replicas need a name of at most 44 characters: install a release with a shorter fullnameOverride" }}
{{- end }}
{{- $own := .Values.readReplicas }}
{{- $values := deepCopy .Values }}
{{- range list "nodeAffinity" "nodeSelector" "tolerations" "topologySpreadConstraints" "priorityClassName" }}
{{- $_ := set $values . (get $own .) }}
{{- end }}
{{- $_ := set $values "replicas" $own.count }}
{{- $_ = set $values "podAntiAffinity" ($own.podAntiAffinity | default "preferred") }}
{{- $_ = set $values "service" (merge dict ($own.service | default dict) (dict "type" "ClusterIP")) }}
{{- $_ = set $values "resources" ($own.resources | default .Values.resources) }}
{{- $_ = set $values "persistence" (merge dict ($own.persistence | default dict) .Values.persistence) }}
{{- $context := dict "isReplica" true "Values" $values "Release" .Release "Chart" .Chart }}
{{- include "balsa.services" $context }}
---
{{ include "balsa.statefulSet" $context }}
{{- end }}
