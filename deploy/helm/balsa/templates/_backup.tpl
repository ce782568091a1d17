{{/* The argument of these templates is .Values.backup, or empty if that has no URL. */}}

{{- define "balsa.backupArgs" -}}
{{- if ne (hasPrefix "file:" .url) (not (empty .existingClaim)) }}
{{- fail "a file:// backup.url and backup.existingClaim need each other: set both or neither" }}
{{- end }}
{{- if and .autoRestore .recipients (not .identitySecret) }}
{{- fail "backup.autoRestore cannot decrypt the archive: set backup.identitySecret" }}
{{- end }}
- {{ printf "--backup-url=%s" .url | quote }}
{{- with .interval }}
- {{ printf "--backup-interval=%s" . | quote }}
{{- end }}
{{- with .retention }}
- {{ printf "--backup-retention=%s" . | quote }}
{{- end }}
{{- with .recipients }}
- {{ printf "--backup-recipients=%s" (join "," .) | quote }}
{{- end }}
{{- if .identitySecret }}
- --backup-identity-file=/etc/balsa/age/identity
{{- end }}
{{- if .autoRestore }}
- --backup-auto-restore
{{- end }}
{{- end -}}

{{- define "balsa.backupMounts" -}}
{{- if .existingClaim }}
{{- $path := (urlParse .url).path | clean }}
{{- if regexMatch "^/(var/lib|etc)/balsa(/|$)" $path }}
{{- fail "backup.url is inside one of the chart's own volumes: use a path such as file:///backup" }}
{{- end }}
- {name: backup, mountPath: {{ quote $path }}}
{{- end }}
{{- if .identitySecret }}
- {name: age, mountPath: /etc/balsa/age, readOnly: true}
{{- end }}
{{- end -}}

{{- define "balsa.backupVolumes" -}}
{{- with .existingClaim }}
- name: backup
  persistentVolumeClaim: {claimName: {{ quote . }}}
{{- end }}
{{- with .identitySecret }}
- name: age
  secret: {secretName: {{ quote . }}}
{{- end }}
{{- end -}}
