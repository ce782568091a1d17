{{- if .Values.auth.enabled }}
{{- $users := dict }}
{{- range $user, $spec := merge (dict "root" (dict "roles" (list "root"))) .Values.auth.users }}
{{- range $spec.roles }}
{{- if not (or (eq . "root") (hasKey $.Values.auth.roles .)) }}
{{- fail (printf "user %s has the role %s: define it under auth.roles" $user .) }}
{{- end }}
{{- end }}
{{- $_ := set $users $user (dict "roles" $spec.roles "password-file" (printf "/etc/balsa/passwords/%s" $user)) }}
{{- end }}
apiVersion: v1
kind: ConfigMap
metadata: {{- include "balsa.metadata" (list . "-users") | nindent 2 }}
data:
  users.yaml: | {{- toYaml (dict "roles" .Values.auth.roles "users" $users) | nindent 4 }}
{{- if not .Values.auth.existingSecret }}
{{- $old := (lookup "v1" "Secret" .Release.Namespace (include "balsa.authSecret" .)).data | default dict }}
---
apiVersion: v1
kind: Secret
metadata: {{- include "balsa.metadata" (list . "-auth") | nindent 2 }}
  # The volumes outlive the release, and their data is locked without these passwords.
  annotations: {helm.sh/resource-policy: keep}
data:
  {{- range $user, $_ := $users }}
  {{ quote $user }}: {{ get $old $user | default (randAlphaNum 32 | b64enc) | quote }}
  {{- end }}
{{- end }}
{{- end }}
