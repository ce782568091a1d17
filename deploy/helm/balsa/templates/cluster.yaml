{{- /*
How a member with an empty volume finds its cluster.

With --initial-cluster, a majority of members with empty volumes would bootstrap a second cluster. So that setting lasts
only until all initial members are healthy. Then a hook creates the ConfigMap NAME-joined, whose variables override it
with --join. The kubelet reads both ConfigMaps at each start of a container, so no pod restarts for this, or for a
change of replicas. As a hook, NAME-joined survives a rollback and an uninstall, like the volumes.
*/ -}}
{{- $name := include "balsa.name" . }}
{{- $installed := include "balsa.installed" . | fromJson }}
{{- $bootstrapped := include "balsa.bootstrapped" . }}
{{- $replicas := int .Values.replicas | toString }}
{{- $url := include "balsa.serviceURL" . }}
{{- with get $installed "balsa/url" }}
{{- if ne . $url }}
{{- fail (printf "the cluster runs at %s: keep tls.enabled and clusterDomain, or install a new release" .) }}
{{- end }}
{{- end }}
{{- with get $installed "balsa/replicas" }}
{{- if and (ne . $replicas) (not $bootstrapped) }}
{{- $advice := printf "upgrade with replicas=%s first, and scale afterwards" . }}
{{- $docs := "https://github.com/balsa-raft/balsa/blob/main/docs/operate/helm.md#repair-a-failed-installation" }}
{{- fail (printf "the installation has not completed: %s, or start over: see %s" $advice $docs) }}
{{- end }}
{{- end }}
{{- include "balsa.checkStuckPods" . }}
{{- $members := list }}
{{- range $i := until (int $replicas) }}
{{- $pod := printf "%s-%d" $name $i }}
{{- $members = append $members (printf "%s=%s" $pod (include "balsa.podURL" (list $ $pod 2380))) }}
{{- end }}
apiVersion: v1
kind: ConfigMap
metadata: {{- include "balsa.metadata" (list . "-cluster") | nindent 2 }}
  annotations:
    balsa/url: {{ $url }}
    balsa/replicas: {{ quote $replicas }}
    {{- with include "balsa.readReplicas" . | int }}
    balsa/read-replicas: {{ quote . }}
    {{- end }}
    balsa/pod-template: {{ include "balsa.templateHash" . | quote }}
    balsa/bootstrapped: {{ $bootstrapped | default "false" | quote }}
data:
  {{- if $bootstrapped }}
  BALSA_JOIN: {{ $url }}
  {{- else }}
  BALSA_INITIAL_CLUSTER: {{ join "," $members }}
  {{- end }}
{{- if (.Values.backup).autoRestore }}
---
# A restore needs the list of members, which NAME-joined clears. Beside --join, the list bootstraps no empty cluster.
apiVersion: v1
kind: ConfigMap
metadata: {{- include "balsa.metadata" (list . "-restore") | nindent 2 }}
data:
  BALSA_INITIAL_CLUSTER: {{ join "," $members }}
{{- end }}
{{- if not $bootstrapped }}
---
apiVersion: v1
kind: ConfigMap
metadata: {{- include "balsa.metadata" (list . "-joined") | nindent 2 }}
  annotations:
    helm.sh/hook: post-install,post-upgrade
    helm.sh/hook-weight: "2"
data:
  BALSA_INITIAL_CLUSTER: ""
  BALSA_JOIN: {{ $url }}
{{- end }}
{{- if and (include "balsa.fresh" .) (lookup "v1" "ConfigMap" .Release.Namespace (printf "%s-joined" $name)) }}
---
# The earlier cluster's volumes are gone. Unless this is emptied, the new members wait for that cluster forever.
apiVersion: v1
kind: ConfigMap
metadata: {{- include "balsa.metadata" (list . "-joined") | nindent 2 }}
  annotations:
    helm.sh/hook: pre-install
{{- end }}
