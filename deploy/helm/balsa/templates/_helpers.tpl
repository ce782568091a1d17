{{/* The longest suffix is "-scale-down", and the name of a Job must fit in a label of 63 characters. */}}
{{- define "balsa.name" -}}
{{- $name := ternary .Release.Name (printf "%s-balsa" .Release.Name) (contains "balsa" .Release.Name) -}}
{{- .Values.fullnameOverride | default $name | trunc 50 | trimSuffix "-" -}}
{{- end -}}

{{/* The number of read replicas. After "helm upgrade --reuse-values" from an earlier chart, the value is missing. */}}
{{- define "balsa.readReplicas" -}}
{{ (.Values.readReplicas).count | int }}
{{- end -}}

{{/* The suffix of the StatefulSet and its Services. Only the context of the read replicas has isReplica. */}}
{{- define "balsa.suffix" -}}
{{ if .isReplica }}-replica{{ end }}
{{- end -}}

{{- define "balsa.component" -}}
app.kubernetes.io/component: {{ if .isReplica }}replica{{ else }}member{{ end }}
{{- end -}}

{{- define "balsa.release" -}}
app.kubernetes.io/name: balsa
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end -}}

{{- define "balsa.labels" -}}
{{ include "balsa.release" . }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" }}
{{- end -}}

{{/* Without the component, the Services and the disruption budget would also select the pods of hooks. */}}
{{- define "balsa.members" -}}
{{ include "balsa.release" . }}
{{ include "balsa.component" . }}
{{- end -}}

{{/* A label selector for the voters and the read replicas. */}}
{{- define "balsa.allMembers" -}}
{{- if include "balsa.readReplicas" . | int -}}
matchLabels: {{- include "balsa.release" . | nindent 2 }}
matchExpressions: [{key: app.kubernetes.io/component, operator: In, values: [member, replica]}]
{{- else -}}
matchLabels: {{- include "balsa.members" . | nindent 2 }}
{{- end -}}
{{- end -}}

{{/* The metadata of an object. The arguments are the root context and the suffix of the name. */}}
{{- define "balsa.metadata" -}}
{{- $ := first . -}}
name: {{ include "balsa.name" $ }}{{ include "balsa.suffix" $ }}{{ last . }}
namespace: {{ $.Release.Namespace | quote }}
labels: {{- include "balsa.labels" $ | nindent 2 }}
{{- end -}}

{{- define "balsa.scheme" -}}
{{ ternary "https" "http" .Values.tls.enabled }}
{{- end -}}

{{- define "balsa.peerDomain" -}}
{{ include "balsa.name" . }}{{ include "balsa.suffix" . }}-peers.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end -}}

{{/* The URL of a pod. The arguments are the root context, the pod's name and the port. */}}
{{- define "balsa.podURL" -}}
{{- $ := first . -}}
{{ include "balsa.scheme" $ }}://{{ index . 1 }}.{{ include "balsa.peerDomain" $ }}:{{ last . }}
{{- end -}}

{{- define "balsa.serviceURL" -}}
{{ include "balsa.scheme" . }}://{{ include "balsa.name" . }}.{{ .Release.Namespace }}.svc.
{{- .Values.clusterDomain }}:2379
{{- end -}}

{{/* The client URLs of all voters. */}}
{{- define "balsa.endpoints" -}}
{{- range $i := until (int .Values.replicas) -}}
{{ if $i }},{{ end }}{{ include "balsa.podURL" (list $ (printf "%s-%d" (include "balsa.name" $) $i) 2379) }}
{{- end -}}
{{- end -}}

{{- define "balsa.tlsSecret" -}}
{{ .Values.tls.existingSecret | default (printf "%s-tls" (include "balsa.name" .)) }}
{{- end -}}

{{- define "balsa.authSecret" -}}
{{ .Values.auth.existingSecret | default (printf "%s-auth" (include "balsa.name" .)) }}
{{- end -}}

{{/* What all pods have in common. */}}
{{- define "balsa.pod" -}}
{{- /* With service links, a Service named balsa would set BALSA_PORT and the like, which look like settings. */ -}}
enableServiceLinks: false
automountServiceAccountToken: false
securityContext: {{ toJson .Values.podSecurityContext }}
{{- with .Values.image.pullSecrets }}
imagePullSecrets: {{ toJson . }}
{{- end }}
{{- with .Values.nodeSelector }}
nodeSelector: {{ toJson . }}
{{- end }}
{{- with .Values.tolerations }}
tolerations: {{ toJson . }}
{{- end }}
{{- with .Values.priorityClassName }}
priorityClassName: {{ quote . }}
{{- end }}
{{- end -}}

{{/* What all containers have in common. */}}
{{- define "balsa.container" -}}
{{- $advice := "set image.repository: no image is published, so build one and push it to your registry" -}}
image: "{{ required $advice .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
imagePullPolicy: {{ .Values.image.pullPolicy }}
command: [/usr/local/bin/balsa]
securityContext: {{ toJson .Values.securityContext }}
terminationMessagePolicy: FallbackToLogsOnError
{{- end -}}

{{/* The credentials for hooks, for --join, and for commands that run with "kubectl exec". */}}
{{- define "balsa.clientEnv" -}}
{{- if .Values.tls.enabled }}
- {name: ETCDCTL_CACERT, value: /etc/balsa/tls/ca.crt}
{{- if .Values.tls.clientAuth }}
- {name: ETCDCTL_CERT, value: /etc/balsa/tls/tls.crt}
- {name: ETCDCTL_KEY, value: /etc/balsa/tls/tls.key}
{{- end }}
{{- end }}
{{- if .Values.auth.enabled }}
- {name: ETCDCTL_USER, value: root}
- name: ETCDCTL_PASSWORD
  valueFrom: {secretKeyRef: {name: {{ include "balsa.authSecret" . }}, key: root}}
{{- end }}
{{- end -}}

{{- define "balsa.tlsMount" -}}
{{- if .Values.tls.enabled }}
- {name: tls, mountPath: /etc/balsa/tls, readOnly: true}
{{- end }}
{{- end -}}

{{- define "balsa.tlsVolume" -}}
{{- if .Values.tls.enabled }}
- name: tls
  secret: {secretName: {{ include "balsa.tlsSecret" . }}}
{{- end }}
{{- end -}}
