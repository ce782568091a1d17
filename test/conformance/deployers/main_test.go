package deployers

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
)

// replays are named after their rows in the manual. An underscore starts the name of a variant.
var replays = map[string]func(*cluster){
	"kubeadm":           kubeadm,
	"ClusterAPI":        clusterAPI,
	"k0s":               k0s,
	"kops":              kops,
	"Talos":             talos,
	"RKE2":              rke2,
	"OpenShift":         openShift,
	"kubespray":         kubespray,
	"kubeasz":           kubeasz,
	"kubeasz_wal-dir":   kubeaszWithWALDir,
	"Pigsty":            pigsty,
	"Autobase":          autobase,
	"etcd-operator":     etcdOperator,
	"KubeBlocks":        kubeBlocks,
	"Gardener":          gardener,
	"Bitnami":           bitnami,
	"Bitnami_migration": bitnamiMigration,
	"Milvus":            milvus,
	"APISIX":            apisix,
	"Debian":            debian,
	"Debian_data-dir":   debianWithDataDir,
}

func TestMain(m *testing.M) {
	defer proctest.Cleanup()
	m.Run()
}

func TestDeployers(t *testing.T) {
	for name, replay := range replays {
		for _, system := range []string{"etcd", "balsa"} {
			t.Run(name+"/"+system, func(t *testing.T) {
				t.Parallel()
				replay(newCluster(t, system == "balsa"))
			})
		}
	}
}

func TestDeployersAreDocumented(t *testing.T) {
	page, err := os.ReadFile("../../../docs/operate/deployers.md")
	check(t, err)
	for name := range replays {
		name, _, _ = strings.Cut(name, "_")
		if !strings.Contains(strings.ReplaceAll(string(page), " ", ""), "\n|"+name) {
			t.Errorf("the manual has no row for %s", name)
		}
	}
}

var buildEtcd = sync.OnceValues(func() ([]byte, error) {
	script := exec.Command("bash", "../build.sh", "etcd-3.7", "etcdctl-3.7", "etcdutl-3.7")
	script.Stderr = os.Stderr
	return script.Output()
})

// original returns the path of one of etcd's own programs.
func original(t *testing.T, name string) string {
	dir, err := buildEtcd()
	check(t, err)
	return filepath.Join(strings.TrimSpace(string(dir)), name+"-3.7")
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
