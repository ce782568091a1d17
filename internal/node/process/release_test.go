package process_test

import (
	"errors"
	"io"
	"iter"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/dev/testkit/oldpeer"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/network/transport"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/transport/memnet"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

type noState struct{}

func (noState) Apply(batch iter.Seq[balsa.Entry[int, int]]) error {
	for range batch {
	}
	return nil
}

func (noState) Snapshot() (func(io.Writer) error, error) {
	return func(io.Writer) error { return nil }, nil
}

func (noState) Restore(io.Reader) error { return nil }

var members = []balsa.Member{{ID: 1, Address: "a:1"}, {ID: 2, Address: "b:1"}, {ID: 3, Address: "c:1"}}

func configOf(n *memnet.Network, m balsa.Member) balsa.Config {
	return balsa.Config{
		ID: m.ID, Members: members, Dir: "data", FS: memfs.New(), Network: n.Host(m.Address[:1]),
		Logger: slog.New(slog.DiscardHandler),
	}
}

// startOld starts member 3, which dials member 1.
func startOld(t *testing.T, n *memnet.Network) *oldpeer.Peer {
	return oldpeer.Start(t, transport.Config{
		ID: 3, ClusterID: balsa.Config{Members: members}.Cluster(), Listen: "c:1", Network: n.Host("c"),
		Peers: map[raft.NodeID]string{1: "a:1"},
	})
}

func open(t *testing.T, c balsa.Config) *balsa.Node[int, int] {
	t.Helper()
	started := time.Now()
	n, err := balsa.Open(t.Context(), c, noState{})
	if err != nil || time.Since(started) > 0 {
		t.Fatalf("Open returns %v after %v", err, time.Since(started))
	}
	t.Cleanup(func() { n.Close() })
	return n
}

func expectTooOld(t *testing.T, err error) {
	t.Helper()
	for _, want := range []string{"member 3 at c:1 runs Balsa 0.7.0 or earlier", "through 0.8.1", "stop all members"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Fatalf("got %v, want %q", err, want)
		}
	}
}

func TestOldPeerStopsOnlyAFirstStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := memnet.New()
		c := configOf(network, members[0])
		two := configOf(network, members[1])
		c.UnsafeBootstrap, two.UnsafeBootstrap = true, true // the third member starts later
		one := open(t, c)
		open(t, two)
		time.Sleep(10 * time.Second) // until it has a log, the old peer would stop it
		old := startOld(t, network)
		for range 2 {
			time.Sleep(10 * time.Second)
			if _, err := one.Propose(t.Context(), 1); err != nil || old.Packets.Load() > 0 {
				t.Fatalf("%v; the old peer has %d packets", err, old.Packets.Load())
			}
			one.Close()
			one = open(t, c)
		}
		one.Close()

		if _, err := datadir.NextEpoch(c.FS, c.Dir, 1); err != nil { // as a start of an earlier release does
			t.Fatal(err)
		}
		c.Members, c.Listen = nil, "a:1" // only the log has the addresses
		before := c.FS.(*memfs.FS).String()
		_, err := balsa.Open(t.Context(), c, noState{})
		expectTooOld(t, err)
		if after := c.FS.(*memfs.FS).String(); after != before {
			t.Errorf("the files were\n%s\nand are\n%s", before, after)
		}
		old.Close()
		open(t, c)
	})
}

func TestNewMemberOfAnOldCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := memnet.New()
		startOld(t, network)
		c := configOf(network, members[0])
		initial := open(t, c)
		time.Sleep(10 * time.Second)
		expectTooOld(t, initial.Err())
		initial.Close()

		c = configOf(network, members[0])
		host, err := balsa.OpenHost(t.Context(), c)
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(10 * time.Second)
		expectTooOld(t, host.Err())
		host.Close()

		c = configOf(network, members[0])
		c.Members, c.Listen = nil, "a:1" // it waits to be added
		waiting := open(t, c)
		select {
		case <-waiting.Done():
		case <-time.After(time.Minute):
		}
		expectTooOld(t, waiting.Err())
		waiting.Close()
		if state, err := datadir.Inspect(c.FS, c.Dir); state.Kind != datadir.Empty {
			t.Errorf("the directory is %s: %v", state.Kind, errors.Join(err, state.Err))
		}
	})
}

// TestOldMemberOfAnotherCluster: an address may have been reused.
func TestOldMemberOfAnotherCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := memnet.New()
		oldpeer.Start(t, transport.Config{ID: 3, ClusterID: 9, Listen: "c:1", Network: network.Host("c")})
		n := open(t, configOf(network, members[0]))
		time.Sleep(10 * time.Second)
		if err := n.Err(); err != nil {
			t.Error(err)
		}
	})
}
