package node

import (
	"sync/atomic"

	"github.com/balsa-raft/balsa/internal/base/asynclog"
	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/raft"
)

// recordStop records why the replica has stopped, and reports whether that is the first reason. If so, the caller must
// close done.
func (r *replica) recordStop(err error) (first bool) {
	if !r.err.CompareAndSwap(nil, &err) {
		return false
	}
	if r.source != nil {
		r.source.feed.stop(r.source, err)
	}
	return true
}

// markClosed returns once done is closed, also if the replica has already stopped by itself.
func (r *replica) markClosed() {
	if r.recordStop(host.ErrClosed) {
		close(r.done)
	}
	<-r.done
}

// onStop is called when the group has stopped by itself, and has logged why. A program may exit as soon as done is
// closed, so that line must be written first. The caller runs other groups too, and must not wait for it.
func (n *Node[C, R]) onStop(err error) {
	if n.recordStop(err) {
		go func() {
			asynclog.Flush(n.config.Logger)
			close(n.done)
		}()
	}
}

func (n *Node[C, R]) Done() <-chan struct{} { return n.done }

func (n *Node[C, R]) Err() error {
	if err := n.err.Load(); err != nil {
		return *err
	}
	return nil
}

func (n *Node[C, R]) Close() error {
	n.drain()
	return n.release()
}

// release stops the group, which interrupts a leadership transfer or a drain, and frees the member's resources.
func (n *Node[C, R]) release() error {
	if n.owner != nil {
		return n.owner.leave(&n.replica)
	}
	return n.close()
}

// drain starts a graceful shutdown: it transfers leadership, drains pending proposals, flushes the archive, and marks
// the replica as stopped.
func (r *replica) drain() {
	r.shutdown.do(func() {
		u := r.uploader.Load()
		// A failed group cannot read its log. Waiting for the store would only delay its restart, and a reverted member
		// would miss the first election.
		//mutant:true 2 failed-member-waits-for-the-archive
		archives := u != nil && r.group.Err() == nil
		if archives {
			u.Settle()
		}
		wasLeader := r.transferLeadership()
		r.group.Drain()
		if !wasLeader {
			r.transferLeadership() // a leader that stops at the same time may just have chosen this member
		}
		if archives {
			//mutant:skip stop-skips-the-archive
			u.Flush()
		}
	})
	r.markClosed()
}

// transferLeadership transfers leadership if this member is the leader, and reports whether it was. If the transfer
// fails, the other members hold an election.
func (r *replica) transferLeadership() (wasLeader bool) {
	if wasLeader = r.group.Err() == nil && r.group.Status().Role == raft.Leader; wasLeader {
		<-r.group.Transfer(0).Done()
	}
	return wasLeader
}

// chanOnce is a sync.Once whose later callers block on a channel. In a testing/synctest bubble the clock does not
// advance while a goroutine waits for a mutex, so slow work under a sync.Once would never finish.
type chanOnce struct{ done atomic.Pointer[chan struct{}] }

func (o *chanOnce) do(work func()) {
	done := make(chan struct{})
	if !o.done.CompareAndSwap(nil, &done) {
		<-*o.done.Load()
		return
	}
	defer close(done)
	work()
}

// skip turns later calls of do into no-ops. It does not wait for a call in progress.
func (o *chanOnce) skip() {
	done := make(chan struct{})
	close(done)
	o.done.CompareAndSwap(nil, &done)
}

func (n *Node[C, R]) Abort() error {
	n.shutdown.skip()
	n.markClosed()
	return n.release()
}
