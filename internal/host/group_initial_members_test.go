package host

import (
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// TestJoinsShareAnFsync: the calls that arrive during the fsync of one Join share the next fsync. A repeated Join needs
// none. No part of the host is stepped.
func TestJoinsShareAnFsync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const groups = 50
		disk := memfs.New()
		var h *Host
		var syncs atomic.Int32
		blocked := make(chan struct{})
		open := func() {
			var err error
			h, err = Open(Config{
				FS: disk, Dir: "data", ID: 1, Rand: rand.New(rand.NewPCG(1, 1)), KeepInitialMembers: true,
			})
			if err != nil {
				t.Fatal(err)
			}
		}
		count := func(op memfs.Op, _ string) error {
			if op == memfs.OpSync {
				syncs.Add(1)
				<-blocked
			}
			return nil
		}
		join := func(id raft.GroupID) {
			config := raft.Config{ElectionTicks: 10, HeartbeatTicks: 1, Configuration: raft.NewConfiguration(1, 2, 3)}
			if _, err := h.Join(id, config, &recorder{}); err != nil {
				t.Error(err)
			}
		}
		open()
		join(groups + 1) // the WAL has a segment from here on
		disk.SetHook(count)
		var calls sync.WaitGroup
		for id := range raft.GroupID(groups) {
			calls.Go(func() { join(id + 1) })
			synctest.Wait()
		}
		close(blocked)
		calls.Wait()
		expect(t, "fsyncs of two batches, each with its summary", syncs.Swap(0), 4)

		disk = disk.Crash(memfs.CrashConfig{})
		h.Close()
		open()
		defer h.Close()
		expect(t, "groups", len(h.Stored()), groups+1)
		syncs.Store(0)
		disk.SetHook(count)
		join(1)
		expect(t, "fsyncs", syncs.Load(), 0)
	})
}
