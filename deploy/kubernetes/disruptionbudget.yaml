# Kubernetes rounds the percentage up, so a drain leaves a quorum at any number of replicas. It evicts one pod at a time
# of three to five, and none of one or two.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: balsa
  labels: {app.kubernetes.io/name: balsa}
spec:
  minAvailable: 66%
  selector:
    matchLabels: {app.kubernetes.io/name: balsa}
