package e2e

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"path/filepath"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/clitest"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/root"
	"github.com/balsa-raft/balsa/internal/base/buildinfo"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
)

// TestFirstLine: a server's log starts with the version, the member, its data directory and its addresses. A joining
// server does not know its ID yet.
func TestFirstLine(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "d")
	const peer = "http://127.0.0.1:11012"
	id := fmt.Sprintf("%x", etcdapi.MemberID([]string{peer}, "etcd-cluster"))
	ended, cancel := context.WithCancel(context.Background())
	cancel() // nothing is started
	for _, test := range []struct {
		flag string
		id   any
	}{{"--initial-cluster-state=new", id}, {"--join=" + silent(t), nil}} {
		var log bytes.Buffer
		a := clitest.NewApp(nil)
		a.Stderr = &log
		if code := root.Run(ended, a, []string{"server", "--name", "n", "--data-dir", dir,
			"--listen-client-urls", "http://127.0.0.1:11011",
			"--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, test.flag}); code != cli.ExitOK {
			t.Errorf("%s: exit code %d", test.flag, code)
		}
		first, _, _ := strings.Cut(log.String(), "\n")
		var line map[string]any
		if err := json.Unmarshal([]byte(first), &line); err != nil {
			t.Fatalf("%s: %v", first, err)
		}
		for key, want := range map[string]any{
			"balsa-version": buildinfo.DevVersion, "etcd-version": etcdapi.EtcdVersion, "name": "n",
			"local-member-id":    test.id,
			"data-dir":           dir,
			"listen-client-urls": []any{"http://127.0.0.1:11011"}, "listen-peer-urls": []any{peer},
		} {
			if fmt.Sprint(line[key]) != fmt.Sprint(want) {
				t.Errorf("%s: %s is %v, want %v", test.flag, key, line[key], want)
			}
		}
	}
}

// silent returns an address that accepts connections and never responds.
func silent(t *testing.T) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	return l.Addr().String()
}
