package autorestore

import (
	"log/slog"
	"net"
	"testing"
	"testing/synctest"

	"github.com/balsa-raft/balsa/internal/network/peerquery"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/internal/server/settings"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/transport/memnet"
)

// runsAt serves the first queries as a member of 0.8.0 whose configuration has this index, and then stops.
func runsAt(index raft.Index, queries int) func(net.Conn) {
	return func(conn net.Conn) {
		h, _ := wire.ReadHello(conn)
		a := wire.HelloReply{Verdict: wire.QueryResult, ClusterID: 7, At: index}
		if h.Address == "" {
			a.Member = 3
		}
		if queries--; queries >= 0 {
			conn.Write(wire.AppendHelloReply(nil, a))
		}
	}
}

// waitsAs serves an empty server that restores.
func waitsAs(id raft.NodeID, archive lineage.ArchiveState) func(net.Conn) {
	return func(conn net.Conn) {
		h, _ := wire.ReadHello(conn)
		d := lineage.Description{Phase: lineage.PhaseRestoring, Member: id, Archive: archive}
		if a, responds := peerquery.ServeWaiting(d, h.Address); responds {
			conn.Write(wire.AppendHelloReply(nil, a))
		}
	}
}

// TestStateOfEachPeer: member 2 is empty, and the cases are about member 3. Only an empty one allows a restore.
func TestStateOfEachPeer(t *testing.T) {
	for name, test := range map[string]struct {
		serve                 func(net.Conn)
		want                  peerState
		hasLog, mayHaveBackup bool
	}{
		"empty":                  {waitsAs(3, lineage.ArchiveEmpty), empty, false, false},
		"empty, with a backup":   {waitsAs(3, lineage.ArchiveHasBackup), empty, false, true},
		"member 2 again":         {waitsAs(2, lineage.ArchiveEmpty), unreachable, false, true},
		"it runs with a log":     {runsAt(5, 99), running, true, false},
		"it runs without a log":  {runsAt(0, 99), running, false, false},
		"it stops after a query": {runsAt(5, 1), unreachable, false, true},
		"it does not respond":    {runsAt(5, 0), unreachable, false, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			network := memnet.New()
			servers := map[string]func(net.Conn){"b": waitsAs(2, lineage.ArchiveEmpty), "c": test.serve}
			for host, serve := range servers {
				l, err := network.Host(host).Listen(t.Context(), "tcp", host+":1")
				check(t, err)
				defer l.Close()
				go func() {
					for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
						serve(conn)
						conn.Close()
					}
				}()
			}
			r := &restorer{waiter: newWaiter(t), log: slog.New(slog.DiscardHandler)}
			defer r.waiter.ClosePeers()
			r.Settings, r.Env.Network = settings.Settings{}.WithDefaults(), network.Host("a")
			r.PeerURLs = []string{"http://a:1"}
			r.self = node.Config{ID: 1, Members: []node.Member{
				{ID: 1, Address: "a:1"}, {ID: 2, Address: "b:1"}, {ID: 3, Address: "c:1"},
			}}
			peers := r.queryAll(t.Context())
			if p := peers[1]; peers[0].state != empty || p.state != test.want ||
				p.HasLog() != test.hasLog || p.mayHaveBackup() != test.mayHaveBackup ||
				p.mayHaveData() == (test.want == empty) {
				t.Errorf("%s: got %+v", name, peers)
			}
		})
	}
}
