package root

import (
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/clitest"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/etcdtool"
)

func TestCalledAsEtcdIsTheServer(t *testing.T) {
	for line, want := range map[string]string{
		"etcd":                   "server",
		"/usr/bin/etcd -name a":  "server -name a",
		"etcd.exe --version":     "server --version",
		"./etcd-3.7 -h":          "server -h",
		"etcd-v3.5.21":           "server",
		"etcdctl get a":          "get a",
		"etcdutl-3.7 version":    "version",
		"/opt/etcd/balsa status": "status",
	} {
		if got := strings.Join(arguments(strings.Fields(line)), " "); got != want {
			t.Errorf("%s: got arguments %q, want %q", line, got, want)
		}
	}
}

func TestCommandLine(t *testing.T) {
	for line, want := range map[string]string{
		"--data-dir=d -name status":             "server --data-dir=d --name status",
		"--enable-pprof --name status":          "server --enable-pprof --name status",
		"--name a --typo b":                     "server --name a --typo b",
		"server -h -help -v -name -a":           "server -h --help --v --name -a",
		"config check -name a -wjson -w json":   "config check --name a -wjson -w json",
		"config check -wal-dir=a":               "config check --wal-dir=a",
		"snapshot restore a -skip-hash-check":   "snapshot restore a --skip-hash-check",
		"snapshot restore -name a -- -file":     "snapshot restore --name a -- -file",
		"--data-dir d dev":                      "--data-dir d dev",
		"--max-request-bytes 1":                 "--max-request-bytes 1",
		"--endpoints a --discovery-srv b get a": "--endpoints a --discovery-srv b get a",
		"put a -name":                           "put a -name",
		"--version":                             "--version",
		"-v":                                    "-v",
		"":                                      "",
	} {
		_, args := commandLine(clitest.NewApp(nil), strings.Fields(line))
		if got := strings.Join(args, " "); got != want {
			t.Errorf("%s: got %q, want %q", line, got, want)
		}
	}
}

func TestToolNames(t *testing.T) {
	for program, want := range map[string]string{
		"/bin/etcdctl": "etcdctl", "etcdctl3": "etcdctl", "ETCDUTL.EXE": "etcdutl", "etcdutl-v3.5.21-linux": "etcdutl",
		"etcdctl/balsa": "", "etcdctld": "",
	} {
		if got := standsInFor(program); got != want {
			t.Errorf("%s stands in for %q, want %q", program, got, want)
		}
	}
}

// TestToolsKeepBalsasCommands: under a tool's name, what only balsa has still runs as balsa.
func TestToolsKeepBalsasCommands(t *testing.T) {
	for isTools, lines := range map[bool][]string{
		true: {
			"etcdctl", "etcdctl typo", "etcdctl member", "etcdctl member list", "etcdctl compact 1",
			"etcdctl get a --typo", "etcdctl get a -w text", "etcdctl --user status get status",
			"etcdctl --data-dir d snapshot restore f --cacert c", "etcdctl defrag --data-dir d", "etcdutl defrag",
			"etcdutl migrate --data-dir d", "etcdctl endpoint --cluster health", "etcdutl version",
			"etcdctl backup --data-dir x --backup-dir y", "etcdutl backup --data-dir=x", "etcdctl backup",
			"etcdctl migrate --data-dir x",
		},
		false: {
			"etcdctl status", "etcdctl --endpoints a doctor", "etcdctl members", "etcdctl member replace a b",
			"etcdctl member remove a --if-exists", "etcdctl member list -w text", "etcdctl delete a",
			"etcdctl --version", "etcdctl auth apply f", "etcdutl get a", "etcdutl snapshot save f",
			"etcdutl snapshot restore f --drill", "etcdutl snapshot restore f -name a", "etcdutl migrate check",
			"etcdutl defrag --cluster", "etcdutl snapshot status f -w text", "etcdctl backup list u",
		},
	} {
		for _, line := range lines {
			words := strings.Fields(line)
			tool := etcdtool.Tool{Name: words[0], App: clitest.NewApp(nil), Balsa: treeFor}
			if got := tool.Handles(words[1:]); got != isTools {
				t.Errorf("%s: handled by the tool: %v, want %v", line, got, isTools)
			}
		}
	}
}
