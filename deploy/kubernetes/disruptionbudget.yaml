# While nodes are drained, only one member at a time may be down. The other two are a quorum.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: balsa
  labels: {app.kubernetes.io/name: balsa}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: balsa}
