# Three members in Kubernetes. Build the image (deploy/docker/Dockerfile), push it to a registry that your nodes can
# reach, name it here, and then, from the repository root:
#
#   kubectl apply -k deploy/kubernetes
#   kubectl rollout status statefulset/balsa
#   kubectl exec balsa-0 -- balsa status
#
# Clients in the cluster use balsa:2379. A namePrefix or nameSuffix would miss the host names in the flags of
# statefulset.yaml; use a namespace instead.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - services.yaml
  - statefulset.yaml
  - disruptionbudget.yaml
images:
  - name: balsa
    newName: balsa
    newTag: latest
