# Clients use this service. It routes to any member that is ready.
apiVersion: v1
kind: Service
metadata:
  name: balsa
  labels: {app.kubernetes.io/name: balsa}
spec:
  selector: {app.kubernetes.io/name: balsa}
  ports:
    - {name: client, port: 2379, targetPort: client}
---
# This service gives each member a host name of its own: balsa-0.balsa-peers and so on.
apiVersion: v1
kind: Service
metadata:
  name: balsa-peers
  labels: {app.kubernetes.io/name: balsa}
spec:
  clusterIP: None
  # Members need these names to find each other, and are ready only after that.
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: balsa}
  ports:
    - {name: client, port: 2379, targetPort: client}
    - {name: peer, port: 2380, targetPort: peer}
