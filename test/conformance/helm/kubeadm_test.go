package helm

import (
	"os"
	"strings"
	"testing"
)

const kubeadmDir = "../../../deploy/kubeadm"

// kubeadmConfig returns deploy/kubeadm/kubeadm.yaml for the node of the static pod, with more fields in its
// ClusterConfiguration and under etcd.local. Without the version and the socket, kubeadm would look them up.
func kubeadmConfig(t *testing.T, cluster, etcd string) string {
	text, err := os.ReadFile(kubeadmDir + "/kubeadm.yaml")
	check(t, err)
	version := mustTool(t, nil, "kubeadm", "version", "-o", "short")
	return writeFile(t, "kubeadm.yaml", strings.Replace(string(text), "  local:\n", "  local:\n    "+etcd+"\n", 1)+
		"kubernetesVersion: "+version+cluster+`
---
apiVersion: kubeadm.k8s.io/v1beta4
kind: InitConfiguration
localAPIEndpoint: {advertiseAddress: 192.0.2.1}
nodeRegistration: {name: cp1, criSocket: "unix://`+t.TempDir()+`/absent"}`)
}

func TestKubeadmGeneratesStaticPod(t *testing.T) {
	dir := t.TempDir()
	mustTool(t, []string{"KUBEADM_INIT_DRYRUN_DIR=" + dir}, "kubeadm", "init", "phase", "etcd", "local", "--dry-run",
		"--config", kubeadmConfig(t, "", ""))
	generated, err := os.ReadFile(dir + "/etcd.yaml")
	check(t, err)
	committed, err := os.ReadFile(kubeadmDir + "/etcd.yaml")
	check(t, err)
	if !strings.HasSuffix(string(committed), string(generated)) {
		t.Errorf("deploy/kubeadm/etcd.yaml differs from what kubeadm generates:\n%s", generated)
	}
}
