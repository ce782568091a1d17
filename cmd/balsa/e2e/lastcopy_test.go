package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/internal/dev/testkit/loopback"
	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
	"github.com/balsa-raft/balsa/internal/dev/testkit/testserver"
)

// TestCorruptLastCopy: a single member reports corruption and keeps serving. Its next start changes nothing.
func TestCorruptLastCopy(t *testing.T) {
	t.Parallel()
	s, log := newStopped(t, true), &proctest.Buffer{}
	config := s.config(log)
	config.ScrubInterval = 20 * time.Millisecond
	srv, err := testserver.Open(t.Context(), config)
	noError(t, err)
	defer srv.Close()
	await(t, "the keys", func() bool { return s.readAll(t, srv) == nil })
	// Only the scrubber reads a blob file whose values are cached: compactions refer to it.
	names, _ := filepath.Glob(filepath.Join(s.dir, "store/store-1/*.blob"))
	b, err := os.ReadFile(names[0])
	noError(t, err)
	f, err := os.OpenFile(names[0], os.O_WRONLY, 0)
	noError(t, err)
	defer f.Close()
	_, err = f.Write([]byte{b[0] ^ 1})
	noError(t, err)
	await(t, "the scrubber", func() bool { return strings.Contains(log.String(), "cannot repair the store") })
	address := srv.Addrs()[0].String()
	for path, want := range map[string]string{
		"/readyz": names[0], "/health": names[0], "/livez": "ok", "/metrics": "\nbalsa_corrupt 1",
	} {
		if got, _ := probe(t.Context(), "http://"+address+path); !strings.Contains(got, want) {
			t.Errorf("%s: %.300s", path, got)
		}
	}
	if got := try(t, "", "status", "-w", "text", "--endpoints", address); !strings.Contains(got.out, "needs repair") {
		t.Errorf("%+v", got)
	}
	if f := newDoctor(t, serverAt(address)).first("corruption", "needs repair"); f.Severity != "critical" ||
		!strings.Contains(f.Evidence[0], names[0]) {
		t.Errorf("%+v", f)
	}
	noError(t, srv.Err())
	srv.Close()

	before := s.files(t)
	got := try(t, "", "server", "--data-dir", s.dir, "--listen-peer-urls", "http://"+s.peer,
		"--listen-client-urls", "http://"+loopback.Address(t))
	if got.code != cli.ExitCorrupt || !strings.Contains(got.err, "balsa data salvage "+s.dir) {
		t.Errorf("%+v", got)
	}
	s.expectFiles(t, before, got.err)
}
