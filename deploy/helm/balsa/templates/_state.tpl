{{/* What the chart reads from the Kubernetes cluster. With "helm template" it finds nothing. */}}

{{/* The highest values of replicas and readReplicas.count, as in values.schema.json. */}}
{{- define "balsa.replicasMax" -}}9{{- end -}}
{{- define "balsa.readReplicasMax" -}}10{{- end -}}

{{/* The annotations of the installed ConfigMap NAME-cluster, as JSON. */}}
{{- define "balsa.installed" -}}
{{- $installed := lookup "v1" "ConfigMap" .Release.Namespace (printf "%s-cluster" (include "balsa.name" .)) -}}
{{- dig "metadata" "annotations" dict $installed | toJson -}}
{{- end -}}

{{/* "true" if a new installation finds none of the volumes of an earlier one. */}}
{{- define "balsa.fresh" -}}
{{- $fresh := .Release.IsInstall -}}
{{- range $suffix, $max := dict "" "balsa.replicasMax" "-replica" "balsa.readReplicasMax" -}}
{{- range $i := until (int (include $max $)) -}}
{{- $claim := printf "data-%s%s-%d" (include "balsa.name" $) $suffix $i -}}
{{- if and $fresh (lookup "v1" "PersistentVolumeClaim" $.Release.Namespace $claim) }}{{ $fresh = false }}{{ end -}}
{{- end -}}
{{- end -}}
{{- if $fresh }}true{{ end -}}
{{- end -}}

{{/* "true" if the cluster is known to have bootstrapped. */}}
{{- define "balsa.bootstrapped" -}}
{{- $marker := lookup "v1" "ConfigMap" .Release.Namespace (printf "%s-joined" (include "balsa.name" .)) -}}
{{- $installed := include "balsa.installed" . | fromJson -}}
{{- if or (and $marker.data (not (include "balsa.fresh" .))) (eq (get $installed "balsa/bootstrapped") "true") -}}
true
{{- end -}}
{{- end -}}

{{/* Fails if the quorum needs every ready pod, and the pods are from a chart whose members do not wait for it. */}}
{{- define "balsa.checkRollout" -}}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "balsa.name" .) -}}
{{- $replicas := dig "spec" "replicas" 0 $set | int -}}
{{- $ready := dig "status" "readyReplicas" 0 $set | int -}}
{{- $hasNoSpare := and (lt $ready $replicas) (eq $ready (div $replicas 2 | add1 | int)) -}}
{{- if and $hasNoSpare (not (regexMatch `BALSA_SHUTDOWN_QUORUM_WAIT","value":"[1-9]` (toJson $set.spec))) -}}
{{- $advice := "repair the others first, or set shutdownQuorumWaitSeconds=0, and reset it once all are ready" -}}
{{- fail (printf "only %d of %d pods are ready, so a rollout could lose the quorum: %s" $ready $replicas $advice) -}}
{{- end -}}
{{- end -}}

{{/* Identifies the voters' pod template. The installed one cannot be compared, because Kubernetes adds defaults. */}}
{{- define "balsa.templateHash" -}}
{{- include "balsa.statefulSet" . | fromYaml | dig "spec" "template" dict | toJson | sha256sum -}}
{{- end -}}

{{/*
Fails if a rollout could never end. A rollout replaces the last pod, and waits until that is ready, which takes a
quorum. So it does not repair the other pods if too many of them cannot start.
*/}}
{{- define "balsa.checkStuckPods" -}}
{{- $name := include "balsa.name" . -}}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace $name -}}
{{- $replicas := dig "spec" "replicas" 0 $set | int -}}
{{- if and $replicas (not (dig "status" "readyReplicas" 0 $set)) -}}
{{- $installed := include "balsa.installed" . | fromJson -}}
{{- $changesPods := ne (get $installed "balsa/pod-template") (include "balsa.templateHash" .) -}}
{{- $stuck := list -}}
{{- range $i := until (sub $replicas 1 | int) -}}
{{- with lookup "v1" "Pod" $.Release.Namespace (printf "%s-%d" $name $i) -}}
{{- $revision := dig "metadata" "labels" "controller-revision-hash" "" . -}}
{{- $isOutdated := or $changesPods (ne $revision (dig "status" "updateRevision" "" $set)) -}}
{{- $runs := false -}}
{{- range dig "status" "containerStatuses" list . -}}
{{- if and (eq .name "balsa") .started }}{{ $runs = true }}{{ end -}}
{{- end -}}
{{- if and $isOutdated (not $runs) }}{{ $stuck = append $stuck .metadata.name }}{{ end -}}
{{- end -}}
{{- end -}}
{{- if le (sub $replicas (len $stuck)) (div $replicas 2) -}}
{{- $cause := printf "a rollout would wait forever for a quorum, because no server runs in %s" (join ", " $stuck) -}}
{{- $command := printf "kubectl -n %s delete statefulset %s" .Release.Namespace $name -}}
{{- fail (printf "%s: delete the pods with %q, which keeps the volumes, and repeat this upgrade" $cause $command) -}}
{{- end -}}
{{- end -}}
{{- end -}}
