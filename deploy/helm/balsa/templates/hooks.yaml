{{- /* A Job that runs commands in order. It takes root, name, events, weight, retries, commands and withUsers. */ -}}
{{- define "balsa.hook" }}
{{- $ := .root }}
{{- $withUsers := .withUsers }}
{{- /* After "helm upgrade --reuse-values" from an earlier chart, the value is missing. */}}
{{- $values := $.Values.hooks | default dict }}
{{- $labels := set (include "balsa.release" $ | fromYaml) "app.kubernetes.io/component" "hook" }}
---
apiVersion: batch/v1
kind: Job
metadata: {{- include "balsa.metadata" (list $ (printf "-%s" .name)) | nindent 2 }}
  annotations:
    helm.sh/hook: {{ .events }}
    helm.sh/hook-weight: {{ quote .weight }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: {{ .retries }}
  template:
    metadata:
      labels: {{- merge $labels ($values.podLabels | default dict) | toYaml | nindent 8 }}
      {{- with $values.podAnnotations }}
      annotations: {{ toJson . }}
      {{- end }}
    spec: {{- include "balsa.pod" $ | nindent 6 }}
      {{- with $values.serviceAccountName }}
      serviceAccountName: {{ quote . }}
      {{- end }}
      restartPolicy: Never
      {{- $commands := .commands }}
      {{- range $i, $args := $commands }}
      {{- if eq (add1 $i) (len $commands) }}
      containers:
      {{- else if eq $i 0 }}
      initContainers:
      {{- end }}
        - name: {{ slice $args 0 2 | join "-" }}
          {{- include "balsa.container" $ | nindent 10 }}
          args: {{- toYaml $args | nindent 12 }}
          env:
            - {name: ETCDCTL_ENDPOINTS, value: {{ include "balsa.endpoints" $ | quote }}}
            {{- include "balsa.clientEnv" $ | indent 12 }}
          resources:
            requests: {cpu: 10m, memory: 64Mi}
            limits: {memory: 128Mi}
          volumeMounts:
            {{- include "balsa.tlsMount" $ | indent 12 }}
            {{- if $withUsers }}
            - {name: users, mountPath: /etc/balsa/users, readOnly: true}
            - {name: passwords, mountPath: /etc/balsa/passwords, readOnly: true}
            {{- end }}
      {{- end }}
      volumes:
        {{- include "balsa.tlsVolume" $ | indent 8 }}
        {{- if $withUsers }}
        - name: users
          configMap: {name: {{ include "balsa.name" $ }}-users}
        - name: passwords
          secret: {secretName: {{ include "balsa.authSecret" $ }}}
        {{- end }}
{{- end }}

{{- $name := include "balsa.name" . }}
{{- $replicas := int .Values.replicas }}
{{- $installed := include "balsa.installed" . | fromJson }}
{{- $before := get $installed "balsa/replicas" | default $replicas | int }}
{{- $readReplicas := include "balsa.readReplicas" . | int }}
{{- $readReplicasBefore := get $installed "balsa/read-replicas" | int }}
{{- $scalesDown := or (gt $before $replicas) (gt $readReplicasBefore $readReplicas) }}
{{- $resumes := and .Release.IsInstall (not (include "balsa.fresh" .)) }}

{{- /*
Members leave before their pods are deleted, or going from 3 to 1 would lose the quorum. The second run catches a pod
that joined in between. An upgrade that does not scale down skips this, so that it can repair a cluster that is down. A
rollback cannot skip it: its hooks were rendered before the number of members was known. There are few retries, because
one that ran after Helm had given up would remove members whose pods stay.
*/}}
{{- $remove := list "members" "remove" "--if-exists" }}
{{- if or $readReplicas $readReplicasBefore $resumes }}
{{- $context := dict "isReplica" true "Values" .Values "Release" .Release }}
{{- range $i := untilStep $readReplicas (int (include "balsa.readReplicasMax" .)) 1 }}
{{- $remove = append $remove (include "balsa.podURL" (list $context (printf "%s-replica-%d" $name $i) 2380)) }}
{{- end }}
{{- end }}
{{- range $i := untilStep (int (sub (include "balsa.replicasMax" .) 1)) (int (sub $replicas 1)) -1 }}
{{- $remove = append $remove (include "balsa.podURL" (list $ (printf "%s-%d" $name $i) 2380)) }}
{{- end }}
{{- if gt (len $remove) 3 }}
{{- $events := "pre-rollback,post-rollback" }}
{{- if $scalesDown }}{{ $events = printf "pre-upgrade,post-upgrade,%s" $events }}{{ end }}
{{- /* An installation on old volumes may have fewer replicas than their cluster has members. */}}
{{- if $resumes }}
{{- $events = printf "post-install,%s" $events }}
{{- end }}
{{- /* The Secret does not exist yet if the same upgrade enables authentication. */}}
{{- if and $scalesDown .Values.auth.enabled }}
{{- if not (lookup "v1" "Secret" .Release.Namespace (include "balsa.authSecret" .)) }}
{{- fail "the Secret with root's password does not exist yet: enable auth and scale down in separate upgrades" }}
{{- end }}
{{- end }}
{{- include "balsa.hook" (dict "root" . "name" "scale-down" "events" $events "weight" 3 "retries" 3
  "commands" (list $remove)) }}
{{- end }}

{{- if or (not (include "balsa.bootstrapped" .)) (lt $before $replicas) .Release.IsInstall }}
{{- include "balsa.hook" (dict "root" . "name" "wait" "events" "post-install,post-upgrade" "weight" 1 "retries" 6
  "commands" (list (list "endpoint" "health" "--wait=10m"))) }}
{{- end }}

{{- if .Values.auth.enabled }}
{{- $apply := list "auth" "apply" "/etc/balsa/users/users.yaml" (printf "--prune=%t" .Values.auth.prune) }}
{{- include "balsa.hook" (dict "root" . "name" "auth" "events" "post-install,post-upgrade,post-rollback" "weight" 4
  "retries" 6 "commands" (list $apply (list "auth" "enable")) "withUsers" true) }}
{{- end }}
