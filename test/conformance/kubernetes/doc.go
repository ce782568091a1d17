// Package kubernetes runs the storage client of Kubernetes' API server against Balsa: package storage/etcd3 of
// k8s.io/apiserver, unchanged. It runs Kubernetes' generic storage tests. The package has only tests, and is a separate
// module because that client has many dependencies.
//
// It also runs controller-runtime's envtest on Balsa, with the kube-apiserver that ../tools.sh installs, and that
// kube-apiserver on a replica.
//
// With -endpoints the tests run against another cluster that serves the etcd API, and delete its keys.
package kubernetes
