package starter

import (
	"cmp"
	"context"
	"log/slog"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/server/listener/waiting"
	"github.com/balsa-raft/balsa/internal/server/loader"
	"github.com/balsa-raft/balsa/internal/server/platform"
	"github.com/balsa-raft/balsa/internal/server/settings"
	"github.com/balsa-raft/balsa/internal/store/disk"
	"github.com/balsa-raft/balsa/internal/store/kv"
	"github.com/balsa-raft/balsa/transport/memnet"
	"github.com/balsa-raft/balsa/vfs"
)

// Config configures one start, without a supervisor. A copy shares no settings with its original.
type Config struct {
	settings.Settings
	settings.Deps
	lostAfter    time.Duration
	checkArchive func(context.Context) error
}

func (c Config) open(ctx context.Context) (*Member, error) {
	if err := c.Validate(); err != nil {
		return nil, err
	}
	config := &loader.Server{Settings: c.Settings, Deps: c.Deps}
	config.StoreCacheBytes = 1 << 20
	config.OpenStore = func() (kv.Disk, error) {
		dir, err := datadir.MemberDir(vfs.OS(), config.Dir)
		if err != nil {
			return nil, err
		}
		return disk.Open(disk.Options{
			Dir: filepath.Join(dir, datadir.StoreDir), Logger: c.Logger, CacheBytes: 1 << 20, MemtableBytes: 1 << 20,
			EvidenceDir: filepath.Join(dir, datadir.EvidenceDir, datadir.StoreDir),
			// No test cuts the power. A store that throttles itself can deadlock on a simulated clock.
			UnsafeNoFsync: true, Deterministic: c.Env.Network != nil,
		})
	}
	ports := waiting.NewPorts(&config.Settings, config.Deps, nil)
	s := newStarter(ctx, config, ports, noNotifier{}, &earlierStarts{})
	s.lostAfter, s.bootstrap.checkArchive = cmp.Or(c.lostAfter, s.lostAfter), c.checkArchive
	m, err := s.run(ctx)
	if err != nil {
		ports.Close()
		return nil, err
	}
	ports.CloseOnReturn()
	return m, nil
}

// testConfig is the configuration of a server that bootstraps a cluster of its own, alone on a simulated network.
func testConfig(t *testing.T, name string) Config {
	return Config{
		Settings: settings.Settings{
			Name: name, Dir: filepath.Join(t.TempDir(), "data"),
			ListenClients: []string{"127.0.0.1:2379"}, ListenPeer: "127.0.0.1:2380",
			PeerURLs: []string{"http://127.0.0.1:2380"},
		},
		Deps: settings.Deps{
			Env: platform.Env{Network: memnet.New().Host(name)}, Logger: slog.New(slog.DiscardHandler),
		},
	}
}

// TestJoinInVain: after the timeout, the start returns the reason itself. Meanwhile the server serves its ports.
func TestJoinInVain(t *testing.T) { synctest.Test(t, testJoinInVain) }

func testJoinInVain(t *testing.T) {
	c := testConfig(t, "a")
	c.JoinEndpoints = []string{"b:2379"}
	started := time.Now()
	_, err := c.open(t.Context())
	if condition.Of(err).ExitCode() != exitUnreachable || !strings.HasPrefix(err.Error(), "cannot reach") {
		t.Errorf("got %v", err)
	}
	if took := time.Since(started); took < 30*time.Second || took > 35*time.Second {
		t.Errorf("gave up after %v", took)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	c.AutoReplace = true // it waits without a limit
	if _, err := c.open(ctx); err != context.DeadlineExceeded {
		t.Errorf("stopped: %v", err)
	}
}
