{{- include "balsa.statefulSet" . }}

{{- define "balsa.statefulSet" -}}
{{- $name := include "balsa.name" . -}}
{{- /* After "helm upgrade --reuse-values" from an earlier chart, .Values.backup does not exist. */ -}}
{{- $backup := dict -}}
{{- if (.Values.backup).url }}{{ $backup = .Values.backup }}{{ else if (.Values.backup).autoRestore -}}
{{- fail "backup.autoRestore has no archive to restore: set backup.url" -}}
{{- end -}}
{{- $wait := ternary .Values.shutdownQuorumWaitSeconds 604800 (hasKey .Values "shutdownQuorumWaitSeconds") | int -}}
{{- if $wait }}{{ include "balsa.checkRollout" . }}{{ end -}}
{{- /* Kubernetes rejects two mounts at one path. */ -}}
{{- $needsTmp := true -}}
{{- range .Values.extraVolumeMounts }}{{ if eq (clean .mountPath) "/tmp" }}{{ $needsTmp = false }}{{ end }}{{ end -}}
{{- /* The pod template must not depend on replicas, or scaling would restart members during a membership change. */ -}}
apiVersion: apps/v1
kind: StatefulSet
metadata: {{- include "balsa.metadata" (list . "") | nindent 2 }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ $name }}{{ include "balsa.suffix" . }}-peers
  # A member is ready only with a quorum. If pods were started one after another, the first would wait forever.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- include "balsa.members" . | nindent 6 }}
  template:
    metadata:
      labels: {{- merge (include "balsa.members" . | fromYaml) .Values.podLabels | toYaml | nindent 8 }}
      {{- $evictable := dict "cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes" "balsa-tmp" }}
      annotations: {{ merge dict (.Values.podAnnotations | default dict) $evictable | toJson }}
    spec: {{- include "balsa.pod" . | nindent 6 }}
      # A rollout deletes a pod even if another one is down. Its member then keeps running while the quorum depends on
      # it, for up to BALSA_SHUTDOWN_QUORUM_WAIT. This must be a minute longer.
      terminationGracePeriodSeconds: {{ add $wait 60 }}
      {{- with .Values.serviceAccountName }}
      serviceAccountName: {{ quote . }}
      {{- end }}
      {{- with .Values.topologySpreadConstraints }}
      topologySpreadConstraints: {{ toJson . }}
      {{- end }}
      affinity:
        {{- with .Values.nodeAffinity }}
        nodeAffinity: {{ toJson . }}
        {{- end }}
        {{- $members := dict "matchLabels" (include "balsa.members" . | fromYaml) }}
        {{- $term := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" $members }}
        {{- if eq .Values.podAntiAffinity "required" }}
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution: [{{ toJson $term }}]
        {{- else if eq .Values.podAntiAffinity "preferred" }}
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution: [{weight: 100, podAffinityTerm: {{ toJson $term }}}]
        {{- end }}
      initContainers:
        # Lets a new pod join on a volume that an earlier scale-down has left. This must not run when only the server's
        # container restarts: a member that was just removed would join again before its pod is deleted.
        - name: archive
          {{- include "balsa.container" . | nindent 10 }}
          args: [members, archive, /var/lib/balsa/data]
          env:
            - {name: ETCDCTL_ENDPOINTS, value: {{ include "balsa.serviceURL" . | quote }}}
            {{- include "balsa.clientEnv" . | indent 12 }}
          resources: {{ toJson .Values.resources }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/balsa}
            {{- include "balsa.tlsMount" . | indent 12 }}
        {{- range .Values.extraInitContainers }}
        - {{ toJson . }}
        {{- end }}
      containers:
        - name: balsa
          {{- include "balsa.container" . | nindent 10 }}
          workingDir: /var/lib/balsa # that of the release image is read-only here
          args:
            - server
            - --name=$(POD_NAME)
            - --data-dir=/var/lib/balsa/data
            - --auto-replace
            {{- if .isReplica }}
            - --replica
            - --join={{ include "balsa.serviceURL" . }}
            {{- end }}
            - --listen-client-urls={{ include "balsa.scheme" . }}://0.0.0.0:2379
            - --listen-peer-urls={{ include "balsa.scheme" . }}://0.0.0.0:2380
            - --listen-metrics-urls=http://0.0.0.0:2381
            - --advertise-client-urls={{ include "balsa.podURL" (list . "$(POD_NAME)" 2379) }}
            - --initial-advertise-peer-urls={{ include "balsa.podURL" (list . "$(POD_NAME)" 2380) }}
            {{- if .Values.tls.enabled }}
            - --cert-file=/etc/balsa/tls/tls.crt
            - --key-file=/etc/balsa/tls/tls.key
            {{- if .Values.tls.clientAuth }}
            - --trusted-ca-file=/etc/balsa/tls/ca.crt
            - --client-cert-auth
            {{- end }}
            - --peer-cert-file=/etc/balsa/tls/tls.crt
            - --peer-key-file=/etc/balsa/tls/tls.key
            - --peer-trusted-ca-file=/etc/balsa/tls/ca.crt
            {{- if not .Values.tls.existingSecret }}
            # Helm's client certificates are also valid for servers, so their holders could pose as members.
            - --peer-cert-allowed-cn={{ $name }}-member
            {{- else if .Values.tls.peerCommonNames }}
            - {{ printf "--peer-cert-allowed-cn=%s" (join "," .Values.tls.peerCommonNames) | quote }}
            {{- end }}
            {{- end }}
            {{- with $backup }}{{ include "balsa.backupArgs" . | indent 12 }}{{ end }}
            {{- $reserved := "^(name|data-dir|join|replica|force-new-cluster|initial-(adv|cluster).*|listen-.*)$" }}
            {{- range $setting, $value := .Values.settings }}
            {{- if regexMatch $reserved $setting }}
            {{- fail (printf "settings.%s would conflict with the chart's own settings: remove it" $setting) }}
            {{- end }}
            {{- if regexMatch "^backup-(url|interval|retention|recipients|identity-file|auto-restore)$" $setting }}
            {{- fail (printf "settings.%s would conflict with the values under backup: use those" $setting) }}
            {{- end }}
            {{- /* Without toJson, a large number would be printed with an exponent. */}}
            - {{ printf "--%s=%s" $setting (ternary $value (toJson $value) (kindIs "string" $value)) | quote }}
            {{- end }}
          # The order matters: see cluster.yaml.
          envFrom:
            {{- with $backup.credentialsSecret }}
            - secretRef: {name: {{ quote . }}}
            {{- end }}
            {{- if not .isReplica }}
            - configMapRef: {name: {{ $name }}-cluster}
            - configMapRef: {name: {{ $name }}-joined, optional: true}
            {{- end }}
            {{- if $backup.autoRestore }}
            - configMapRef: {name: {{ $name }}-restore, optional: true}
            {{- end }}
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            # As a flag, it would keep the image of an older release from starting.
            - {name: BALSA_SHUTDOWN_QUORUM_WAIT, value: {{ $wait }}s}
            - name: BALSA_MEMORY
              valueFrom: {resourceFieldRef: {resource: limits.memory, divisor: "1"}}
            - {name: ETCDCTL_ENDPOINTS, value: {{ include "balsa.podURL" (list . "$(POD_NAME)" 2379) | quote }}}
            {{- include "balsa.clientEnv" . | indent 12 }}
          ports:
            - {name: client, containerPort: 2379}
            - {name: peer, containerPort: 2380}
            - {name: metrics, containerPort: 2381}
          # A member has an hour to respond for the first time: replaying a large WAL takes a while.
          startupProbe:
            httpGet: {path: /livez, port: metrics}
            periodSeconds: 5
            failureThreshold: 720
            terminationGracePeriodSeconds: 30
          # With /readyz or /health here, members that wait for each other would be killed, and none would lead.
          livenessProbe:
            httpGet: {path: /livez, port: metrics}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
            terminationGracePeriodSeconds: 30 # or a hung member would get the pod's grace period
          readinessProbe:
            httpGet: {path: /readyz, port: metrics}
            periodSeconds: 5
            timeoutSeconds: 5
          resources: {{ toJson .Values.resources }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/balsa}
            {{- include "balsa.tlsMount" . | indent 12 }}
            {{- if $needsTmp }}
            - {name: balsa-tmp, mountPath: /tmp}
            {{- end }}
            {{- include "balsa.backupMounts" $backup | indent 12 }}
            {{- range .Values.extraVolumeMounts }}
            - {{ toJson . }}
            {{- end }}
      volumes: {{- include "balsa.tlsVolume" . | indent 8 }}
        # For commands such as "balsa undo" and "balsa backup verify".
        - {name: balsa-tmp, emptyDir: {}}
        {{- include "balsa.backupVolumes" $backup | indent 8 }}
        {{- range .Values.extraVolumes }}
        - {{ toJson . }}
        {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ quote .Values.persistence.size }}}
{{- end }}
