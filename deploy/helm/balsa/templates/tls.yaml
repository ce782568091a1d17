{{- if and .Values.tls.clientAuth (not .Values.tls.enabled) }}
{{- fail "tls.clientAuth needs TLS: set tls.enabled, or turn both off" }}
{{- end }}
{{- if and .Values.tls.enabled (not .Values.tls.existingSecret) }}
{{- $name := include "balsa.name" . }}
{{- $days := int .Values.tls.validityDays }}
{{- $ca := dict }}
{{- with (lookup "v1" "Secret" .Release.Namespace (printf "%s-ca" $name)).data }}
{{- $ca = buildCustomCert (get . "tls.crt") (get . "tls.key") }}
{{- else }}
{{- /* Members with certificates of different CAs reject each other. */}}
{{- if and .Release.IsUpgrade (lookup "v1" "Secret" .Release.Namespace (printf "%s-tls" $name)) }}
{{- fail (printf "the Secret %s-ca is missing: restore it, or set tls.existingSecret" $name) }}
{{- end }}
{{- $ca = genCA (printf "%s-ca" $name) (int (max $days 3650)) }}
{{- end }}
apiVersion: v1
kind: Secret
type: kubernetes.io/tls
metadata: {{- include "balsa.metadata" (list . "-ca") | nindent 2 }}
  # Clients keep trusting this CA when the release is installed again.
  annotations: {helm.sh/resource-policy: keep}
data:
  tls.crt: {{ b64enc $ca.Cert }}
  tls.key: {{ b64enc $ca.Key }}
---
# For clients, which must not get the CA's key.
apiVersion: v1
kind: ConfigMap
metadata: {{- include "balsa.metadata" (list . "-ca") | nindent 2 }}
data:
  ca.crt: {{ quote $ca.Cert }}

{{- $names := list "localhost" }}
{{- $namespace := .Release.Namespace }}
{{- $sets := list $name }}
{{- if include "balsa.readReplicas" . | int }}{{ $sets = append $sets (printf "%s-replica" $name) }}{{ end }}
{{- range $set := $sets }}
{{- range $host := list $set (printf "%s-peers" $set) (printf "*.%s-peers" $set) }}
{{- $svc := printf "%s.%s.svc" $host $namespace }}
{{- $names = concat $names (list $host (printf "%s.%s" $host $namespace) $svc) }}
{{- $names = append $names (printf "%s.%s" $svc $.Values.clusterDomain) }}
{{- end }}
{{- end }}
{{- $names = concat $names .Values.tls.extraDNSNames }}
{{- $ips := prepend .Values.tls.extraIPs "127.0.0.1" }}
{{- $certs := dict "tls" (dict "cn" (printf "%s-member" $name) "names" $names "ips" $ips) }}
{{- if .Values.tls.clientAuth }}
{{- $_ := set $certs "client-tls" (dict "cn" (printf "%s-client" $name) "names" list "ips" list) }}
{{- end }}
{{- range $suffix, $request := $certs }}
{{- $checksum := list $request $days $ca.Cert | toJson | sha256sum }}
{{- $old := lookup "v1" "Secret" $namespace (printf "%s-%s" $name $suffix) }}
---
apiVersion: v1
kind: Secret
type: kubernetes.io/tls
metadata: {{- include "balsa.metadata" (list $ (printf "-%s" $suffix)) | nindent 2 }}
  annotations: {balsa/request: {{ quote $checksum }}}
data:
  ca.crt: {{ b64enc $ca.Cert }}
  {{- if eq (dig "metadata" "annotations" "balsa/request" "" $old) $checksum }}
  tls.crt: {{ get $old.data "tls.crt" }}
  tls.key: {{ get $old.data "tls.key" }}
  {{- else }}
  {{- $cert := genSignedCert $request.cn $request.ips $request.names $days $ca }}
  tls.crt: {{ b64enc $cert.Cert }}
  tls.key: {{ b64enc $cert.Key }}
  {{- end }}
{{- end }}
{{- end }}
