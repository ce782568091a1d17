package instance

import (
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/dev/testkit/crashes"
	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/dev/testkit/teststore"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/member/part"
	"github.com/balsa-raft/balsa/internal/store/kv"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// TestConversionSurvivesCrashes: a directory of the memory store has its keys only in a full snapshot and the log. A
// crash at any step of its first start loses none, up to the compaction that removes both.
func TestConversionSurvivesCrashes(t *testing.T) {
	long.Sweep(t)
	for _, hasStaleStore := range []bool{false, true} {
		t.Run(fmt.Sprint("stale store=", hasStaleStore), func(t *testing.T) {
			simulate(t, func(t *testing.T) { testConversionSurvivesCrashes(t, hasStaleStore) })
		})
	}
}

func testConversionSurvivesCrashes(t *testing.T, hasStaleStore bool) {
	c := testConfig(t)
	c.ListenPeer, c.Logger = freeAddress(t), slog.New(slog.DiscardHandler)
	files := c.Env.FS.(*memfs.FS)
	openOn := func(files *memfs.FS) (part.Node, part.Store) {
		c := c
		c.Env.FS = files
		diskStore(&c)
		n, st := openTestNode(t, newTestRun(t, c))
		if _, err := n.Read(t.Context(), balsa.Linearizable); err != nil {
			t.Fatal(err)
		}
		return n, st
	}
	propose := func(n part.Node, command kv.Command) {
		if r, err := n.Propose(t.Context(), command); err != nil || r.Value.Err != nil {
			t.Fatal(err, r.Value.Err)
		}
	}
	put := func(n part.Node, from, to int) {
		for i := from; i < to; i++ {
			propose(n, kv.Command{Put: &kv.PutRequest{Key: fmt.Append(nil, i%30), Value: make([]byte, 10*i), Lease: 7}})
		}
	}
	grant := kv.Command{LeaseGrant: &kv.LeaseGrantRequest{ID: 7, TTL: 60}}
	if hasStaleStore {
		n, _ := openOn(files)
		propose(n, grant)
		put(n, 0, 10)
		n.Close()
	}

	c.Env.LogBytes = 1000 // or the log would keep all entries
	st := teststore.New(t)
	n, err := node.Open(t.Context(), newTestRun(t, c).nodeConfig(st), node.NewStateMachine(teststore.Volatile(st)))
	if err != nil {
		t.Fatal(err)
	}
	if !hasStaleStore {
		propose(n, grant)
	}
	put(n, 10, 50)
	compactLog(n)
	put(n, 50, 55)
	want := st.Hash()
	n.Close()
	dir, err := node.InspectDataDir(node.Config{FS: files, Dir: c.Dir})
	if err != nil || dir.SnapshotIndex == 0 || dir.SnapshotIndex == dir.LastIndex || dir.StateElsewhere {
		t.Fatalf("the directory is %+v: %v", dir, err)
	}

	convert := func(files *memfs.FS) {
		n, _ := openOn(files)
		compactLog(n)
		n.Close()
	}
	states := append(crashes.During(files, convert), crashes.Kills(files, convert)...)
	for i, files := range states {
		n, st := openOn(files)
		if got := st.Hash(); got != want {
			t.Errorf("crash %d of %d: the store has the hash %d, want %d", i, len(states), got, want)
		}
		n.Close()
	}
	if last, err := node.InspectDataDir(node.Config{FS: states[len(states)-1], Dir: c.Dir}); !last.StateElsewhere {
		t.Errorf("the conversion has ended before the store was the only copy: %v", err)
	}
	t.Log(len(states), "crashes")
}

func compactLog(n part.Node) {
	n.CompactSoon()
	time.Sleep(time.Second)
}
