package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/clitest"
	"github.com/balsa-raft/balsa/internal/testkit/long"
	"github.com/balsa-raft/balsa/internal/testkit/loopback"
	"github.com/balsa-raft/balsa/internal/testkit/proctest"
)

// TestClosedPipes: the member keeps serving when the readers of its log and audit log have gone, and the other log
// outputs still get every line.
func TestClosedPipes(t *testing.T) {
	long.Test(t)
	t.Parallel()
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer w.Close()
	r.Close()
	dir, client, peer := t.TempDir(), "http://"+loopback.Address(t), "http://"+loopback.Address(t)
	m, file := clitest.NewNotifyListener(t, clitest.SocketPath(t)), filepath.Join(dir, "log")
	c := exec.Command(binary(t), "server", "--data-dir", filepath.Join(dir, "data"), "--listen-client-urls", client,
		"--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, "--audit-log", "-",
		"--log-outputs", "stderr,stdout,"+file)
	c.Env, c.Stdout, c.Stderr = append(os.Environ(), "NOTIFY_SOCKET="+m.Socket), w, w
	p := proctest.Start(t, c)
	m.Await("READY=1")
	if got := try(t, "", "put", "--endpoints", client, "a", "b"); got.code != cli.ExitOK {
		t.Errorf("%+v", got)
	}
	if err := p.Stop(); err != nil {
		t.Error(err)
	}
	if log, _ := os.ReadFile(file); !strings.Contains(string(log), "broken pipe") {
		t.Errorf("the log does not report the audit log's pipe: %s", log)
	}
}
