package starter

import (
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/server/loader"
)

func TestWorkingDirectoryMayChange(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	if err := os.WriteFile("key", []byte(strings.Repeat("secret", 8)), 0o600); err != nil {
		t.Fatal(err)
	}
	const token = "jwt,sign-method=HS256,priv-key="
	settings := map[string]string{"audit-log": "audit", "backup-url": "./archive", "auth-token": token + "key"}
	s, _, err := Embedded{Flags: settings}.load()
	if err != nil {
		t.Fatal(err)
	}
	key := strings.TrimPrefix(s.AuthToken, token)
	for _, path := range []string{s.Dir, s.AuditLog, s.Backup.URL, key} {
		if filepath.Dir(path) != dir {
			t.Errorf("%s is not in %s", path, dir)
		}
	}
}

// Another socket may take the peer port between its choice and the start.
func TestTemporaryRetriesATakenPeerPort(t *testing.T) {
	temp := t.TempDir()
	t.Setenv("TMPDIR", temp)
	var taken net.Listener
	takeFirstPort := func(s *loader.Server) (err error) {
		if taken == nil {
			taken, err = net.Listen("tcp", s.ListenPeer)
		}
		return err
	}
	service, err := StartTemporary(t.Context(), Embedded{
		Flags: map[string]string{"listen-client-urls": ""}, Logger: slog.New(slog.DiscardHandler),
		Complete: takeFirstPort,
	})
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	if err := service.Close(); err != nil {
		t.Error(err)
	}
	if files, err := os.ReadDir(temp); err != nil || len(files) > 0 {
		t.Errorf("the temporary directory has %v, %v", files, err)
	}
}
