# Makes kubeadm run Balsa as its local etcd: kubeadm init --config kubeadm.yaml
# The guide is docs/operate/kubernetes-apiserver.md.
apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
etcd:
  local:
    # kubeadm pulls REPOSITORY/etcd:TAG, so push Balsa's release image under the name etcd.
    imageRepository: registry.example/balsa
    imageTag: 0.9.0-dev
