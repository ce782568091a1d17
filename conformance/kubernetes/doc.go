// Package kubernetes runs the storage client of Kubernetes' API server against Balsa: package storage/etcd3 of
// k8s.io/apiserver, unchanged. It runs the tests that Kubernetes has for every storage. The package has only
// tests, and is a module of its own because that client has many requirements.
//
// It also runs controller-runtime's envtest on Balsa, with the kube-apiserver that ../tools.sh installs.
//
// With -endpoints the tests run at another cluster that speaks the etcd API, whose keys they delete.
package kubernetes
