package autorestore

import (
	"log/slog"
	"net"
	"testing"
	"testing/synctest"

	"github.com/balsa-raft/balsa/internal/network/peerquery"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/internal/server/config/settings"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/transport/memnet"
)

// runsAt serves the first queries as a running member whose configuration has this index, and then stops.
func runsAt(index raft.Index, queries int) func(net.Conn) {
	return func(conn net.Conn) {
		wire.ReadHello(conn)
		if queries--; queries >= 0 {
			conn.Write(wire.AppendAnswer(nil, wire.Answer{Verdict: wire.Told, ClusterID: 7, At: index}))
		}
	}
}

// TestStateOfEachPeer: member 2 is empty, and the cases are about member 3. Only an empty one allows a restore.
func TestStateOfEachPeer(t *testing.T) {
	waitsAs := func(id raft.NodeID, archive peerquery.ArchiveState) func(net.Conn) {
		return func(conn net.Conn) {
			h, _ := wire.ReadHello(conn)
			peerquery.ServeRestore(conn, h.Address, peerquery.Restore{Member: id, Archive: archive})
		}
	}
	for name, test := range map[string]struct {
		serve                 func(net.Conn)
		want                  peerState
		hasLog, mayHaveBackup bool
	}{
		"empty":                  {waitsAs(3, peerquery.ArchiveEmpty), empty, false, false},
		"empty, with a backup":   {waitsAs(3, peerquery.ArchiveHasBackup), empty, false, true},
		"member 2 again":         {waitsAs(2, peerquery.ArchiveEmpty), unreachable, false, true},
		"it runs with a log":     {runsAt(5, 2), running, true, false},
		"it runs without a log":  {runsAt(0, 2), running, false, false},
		"it stops after a query": {runsAt(5, 1), unreachable, false, true},
		"it does not respond":    {runsAt(5, 0), unreachable, false, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			network := memnet.New()
			servers := map[string]func(net.Conn){"b": waitsAs(2, peerquery.ArchiveEmpty), "c": test.serve}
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
				p.hasLog() != test.hasLog || p.mayHaveBackup() != test.mayHaveBackup ||
				p.mayHaveData() == (test.want == empty) {
				t.Errorf("%s: got %+v", name, peers)
			}
		})
	}
}
