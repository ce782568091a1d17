package alerts

import (
	"encoding/json"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-jsonnet"
)

// These name the release of etcd whose rules and dashboards are used, and the hash of its module.
const (
	etcdModule = "go.etcd.io/etcd/v3@v3.7.3"
	etcdSum    = "h1:kwQCa2WSbhLRB9aR1F/UCCGMErwaDKZFHqZzS9cfLGo="
)

// mixin evaluates etcd's contrib/mixin directory with the given config. It wraps the result in format, and returns one
// field of it as JSON. It needs only the module's files: the module has no importable package.
func mixin(t *testing.T, config, field, format string) []byte {
	t.Helper()
	out, err := exec.Command("go", "mod", "download", "-json", etcdModule).Output()
	if err != nil {
		t.Fatalf("go mod download %s: %v\n%s", etcdModule, err, out)
	}
	var module struct{ Dir, Sum string }
	if err := json.Unmarshal(out, &module); err != nil {
		t.Fatal(err)
	}
	if module.Sum != etcdSum {
		t.Fatalf("%s has the hash %s instead of %s", etcdModule, module.Sum, etcdSum)
	}
	vm := jsonnet.MakeVM()
	vm.Importer(&importer{jsonnet.FileImporter{JPaths: []string{filepath.Join(module.Dir, "contrib", "mixin")}}})
	got, err := vm.EvaluateAnonymousSnippet("test",
		fmt.Sprintf(format, `((import "mixin.libsonnet") + { _config+:: `+config+` }).`+field))
	if err != nil {
		t.Fatal(err)
	}
	return []byte(got)
}

// mixinRules returns etcd's alerts as a file that Prometheus can read.
func mixinRules(t *testing.T) string {
	t.Helper()
	var text string
	if err := json.Unmarshal(mixin(t, "{}", "prometheusAlerts", "std.manifestYamlDoc(%s, quote_keys=false)"),
		&text); err != nil {
		t.Fatal(err)
	}
	return text + "\n"
}

// importer resolves etcd's files on disk. It replaces the library that the newer dashboard uses with a stub, which
// keeps only the titles and queries of panels.
type importer struct{ jsonnet.FileImporter }

func (i *importer) Import(from, path string) (jsonnet.Contents, string, error) {
	if strings.HasPrefix(path, "github.com/grafana/grafonnet/") {
		from, path = "", filepath.Join("testdata", "grafonnet.libsonnet")
	}
	return i.FileImporter.Import(from, path)
}

// mixinDashboard returns etcd's dashboard, in the format of either Grafana 7 or later versions.
func mixinDashboard(t *testing.T, config string) dashboard {
	t.Helper()
	return readDashboard(t, mixin(t, config, "grafanaDashboards['etcd.json']", "%s"))
}
