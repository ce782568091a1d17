package api_test

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/transport/memnet"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// chaosHost is a simulated machine. Only the test's goroutine starts and stops its processes.
type chaosHost struct {
	disk *memfs.FS
	proc atomic.Pointer[chaosProcess] // nil while no process runs
}

// chaosProcess is one run of a host's process, from start to exit.
type chaosProcess struct {
	*balsa.Host
	id       balsa.NodeID
	replicas sync.Map // *chaosReplica by GroupID

	stopping atomic.Bool // its calls may fail
	dead     atomic.Bool // its goroutines still run, but their effects are ignored
}

func chaosName(id balsa.NodeID) string { return fmt.Sprint("host", uint64(id)) }

// injectFaults fails hosts and links. It cycles through the faults, starting with a power failure of all hosts.
func (c *chaos) injectFaults(r *rand.Rand) {
	faults := []struct {
		name string
		do   func(balsa.NodeID)
	}{
		{"loses power with all others", func(balsa.NodeID) { c.cutPower(1, 2, 3, 4, 5); c.heal() }},
		{"loses power", func(id balsa.NodeID) { c.cutPower(id) }},
		{"is aborted", func(id balsa.NodeID) { c.check(c.stop(id, (*balsa.Host).Abort)) }},
		{"is closed", func(id balsa.NodeID) { c.check(c.stop(id, (*balsa.Host).Close)) }},
		{"is cut off", func(id balsa.NodeID) { c.link(id, memnet.Link{Down: true}) }},
	}
	for i := 0; i < *chaosFaults && !c.t.Failed(); i++ {
		time.Sleep(time.Duration(r.Int64N(int64(2 * chaosTimeout))))
		f, id := faults[i%len(faults)], balsa.NodeID(1+r.IntN(chaosHosts))
		c.t.Logf("%v: host %d %s", time.Since(c.startedAt), id, f.name)
		c.start(id)
		f.do(id)
		time.Sleep(6 * chaosTimeout >> r.IntN(6))
		if r.IntN(4) > 0 {
			c.heal()
		}
	}
}

// link sets all links of a host.
func (c *chaos) link(id balsa.NodeID, l memnet.Link) {
	for other := range balsa.NodeID(chaosHosts) {
		c.net.BothWays(chaosName(id), chaosName(other+1), l)
	}
}

// heal restores all links, and starts all hosts.
func (c *chaos) heal() {
	c.t.Logf("%v: all faults are healed", time.Since(c.startedAt))
	for id := range balsa.NodeID(chaosHosts) {
		c.link(id+1, memnet.Link{Delay: 2 * time.Millisecond})
		c.start(id + 1)
	}
}

// start starts a host, unless it is running, with all groups for which it has data.
func (c *chaos) start(id balsa.NodeID) {
	h, l := &c.hosts[id], &chaosProcess{id: id}
	if h.proc.Load() != nil {
		return
	}
	if h.disk == nil {
		h.disk = memfs.New()
	}
	config := balsa.Config{
		Dir: "data", ID: id, FS: h.disk, Network: c.net.Host(chaosName(id)), Logger: slog.New(slog.DiscardHandler),
		HeartbeatInterval: chaosTimeout / 4, ElectionTimeout: chaosTimeout,
		SnapshotLogBytes: int64(2<<10 + 40**chaosGroups), LogTailBytes: 1 << 10, // all logs together reach their bound
	}
	for id := range balsa.NodeID(chaosHosts) {
		config.Members = append(config.Members, balsa.Member{ID: id + 1, Address: chaosName(id+1) + ":7000"})
	}
	var err error
	if l.Host, err = balsa.OpenHost(context.Background(), config); err != nil {
		c.check(fmt.Errorf("host %d does not start: %w", id, err))
		return
	}
	for _, group := range l.Groups() {
		c.groups[group-1].join(l, balsa.GroupConfig{ID: group})
	}
	h.proc.Store(l)
}

// stop stops a host's process, if there is one.
func (c *chaos) stop(id balsa.NodeID, how func(*balsa.Host) error) error {
	l := c.hosts[id].proc.Swap(nil)
	if l == nil {
		return nil
	}
	if !l.stopping.Swap(true) {
		c.check(l.Err())
	}
	return how(l.Host)
}

func (c *chaos) abort() {
	for id := range balsa.NodeID(chaosHosts) {
		c.check(c.stop(id+1, (*balsa.Host).Abort))
	}
}

// cutPower simulates a power failure of hosts, which lose their unsynced writes.
func (c *chaos) cutPower(ids ...balsa.NodeID) {
	for _, id := range ids {
		h := &c.hosts[id]
		if l := h.proc.Load(); l != nil {
			l.stopping.Store(true)
			l.dead.Store(true)
		}
		c.net.Host(chaosName(id)).Crash()
		h.disk = h.disk.CrashClone(memfs.CrashConfig{})
	}
	for _, id := range ids {
		c.stop(id, (*balsa.Host).Abort)
	}
}
