package root

import (
	"strings"
	"testing"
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
