package starter

import (
	"log/slog"
	"net"
	"testing"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/internal/server/settings"
	"github.com/balsa-raft/balsa/vfs"
)

// peerThatResponds returns the address of a peer with one response to all queries.
func peerThatResponds(t *testing.T, a wire.HelloReply) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			if _, err := wire.ReadHello(conn); err == nil {
				conn.Write(wire.AppendHelloReply(nil, a))
			}
			conn.Close()
		}
	}()
	return l.Addr().String()
}

func TestNewDirectoryInheritsAMigration(t *testing.T) {
	const cluster = 7
	for _, isMigrated := range []bool{false, true} {
		a := wire.HelloReply{Verdict: wire.QueryResult, ClusterID: cluster}
		if isMigrated {
			a.Member, a.Incarnation, a.At = 2, 3, 40
		}
		dir, err := datadir.Acquire(vfs.OS(), t.TempDir())
		if err != nil {
			t.Fatal(err)
		}
		defer dir.Release()
		s := &starter{Settings: &settings.Settings{}, last: response{responded: []string{peerThatResponds(t, a)}}}
		s.Logger = slog.New(slog.DiscardHandler)
		s.Join = cluster
		s.inheritOrigin(t.Context(), dir, s.respondedOrSeek(t.Context()))

		if origin := datadir.ReadOrigin(dir, dir.Dir, cluster); (origin.Index == 40) != isMigrated {
			t.Errorf("migrated: %v; origin %+v", isMigrated, origin)
		}
	}
}
