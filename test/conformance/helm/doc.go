// Package helm tests the Helm chart and the other manifests in deploy. It has only tests, and needs Linux and the
// programs that ../tools.sh installs.
//
// A real kube-apiserver stores its data in Balsa, which is started with the static pod's command and kubeadm's
// certificates. Helm installs the chart there. The tests stand in for the kubelet and for the StatefulSet and Job
// controllers: they run the containers' commands as processes, with loopback addresses for host names and directories
// for volumes. Nothing enforces network policies, affinities or resource limits.
//
// TestRollout runs Kubernetes' own controllers for StatefulSets and disruption budgets. TestImage needs bubblewrap: it
// runs the manual's commands on the release image's files, with the user and the mounts of each manifest.
//
// TestRepair and TestReadReplicas run those controllers too, the latter with a kube-apiserver whose only endpoint is a
// replica.
package helm
