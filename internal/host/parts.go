package host

import (
	"time"

	"github.com/balsa-raft/balsa/internal/host/queue"
	"github.com/balsa-raft/balsa/internal/host/repair"
)

// A Host and a Group hold the state of the shard, the preparer, the appliers and the snapshotters only through the
// interfaces in this file. So no part can name the fields of another.

// worker is the state that one part has of one group. The part's pool calls it, from one goroutine at a time.
type worker[W any] interface{ do(*W) }

// shardHandle is the shard as the other goroutines see it.
type shardHandle struct {
	inbox *queue.Inbox[input]
	shardWaker
	shardDriver
}

// shardWaker has the shard stepped after an input. Any goroutine may call it.
type shardWaker interface {
	wake(alone bool)
	stepInline()
}

// shardDriver is for the code that starts, steps and closes a host. No step may run concurrently.
type shardDriver interface {
	// Before the first step.
	adopt(*shardGroup)
	connect()

	// Start calls run, and a simulator the others.
	run(start time.Time)
	stepAt(now time.Duration) (more bool)
	nextStep() time.Duration
	noteSuspend()

	// After the last step.
	stopGroups()
	close(error)
	recordCommits()
}

func newShard(h *Host) shardHandle {
	s := &Shard{host: h, inbox: queue.NewInbox[input](), tick: h.config.Tick, byHandle: map[*Group]*shardGroup{}}
	return shardHandle{s.inbox, s, s}
}

// preparerHandle is the preparer as the other goroutines see it.
type preparerHandle interface {
	// Any goroutine may call these.
	wake()
	finishFetch(*Group)

	// Start calls run, and a simulator the others.
	run()
	idle() bool
	Step()
	Rest()
}

func (h *Host) makeParts() {
	h.registry = newRegistry()
	c := &h.config
	h.repairs = repair.New(repair.Config{
		FS: c.FS, Dir: c.Dir, ID: c.ID, Logger: c.Logger, CommitStaged: c.CommitStaged,
	}, repairLink{h})
	h.repairSource, h.scrubber = h.repairs.NewSource(), h.repairs.NewScrubber(repairLink{h}, c.ScrubInterval)
	h.joins.writing = make(chan struct{}, 1)
	h.shard = newShard(h)
	h.writer = newWriter(h)
	h.applier = newApplier()
	h.reader = &Reader{host: h, inbox: queue.NewInbox[loadWork]()}
	h.preparer = &Preparer{host: h, inbox: queue.NewInbox[*Group]()}
	h.snapshotter = newSnapshotter()
}
