package root

import (
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/clitest"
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
		if got := strings.Join(commandLine(Command(clitest.NewApp(nil)), strings.Fields(line)), " "); got != want {
			t.Errorf("%s: got %q, want %q", line, got, want)
		}
	}
}
