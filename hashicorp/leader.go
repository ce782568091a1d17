package hashicorp

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/balsa-raft/balsa"
)

// leadership is the state of one term in which this server is the leader.
type leadership struct {
	node  *node
	ctx   context.Context // from Node.WaitLeadership
	queue chan *proposal
	ended chan struct{} // closed when queue is no longer consumed
}

// lead serves each term in which n is the leader.
func (r *Raft) lead(n *node) {
	for r.ctx.Err() == nil && n.Err() == nil {
		ctx, _, err := n.WaitLeadership(r.ctx)
		if err != nil {
			sleep(r.ctx, pollInterval)
			continue
		}
		l := &leadership{node: n, ctx: ctx, queue: make(chan *proposal, queueMax), ended: make(chan struct{})}
		go l.submit()
		if r.machine.upload.Load() != nil { // any command of this term cancels an earlier leader's Restore
			r.enqueue(l, raft.Log{Type: raft.LogBarrier}, 0)
		}
		r.recordConfiguration(l)
		r.leading.Store(l)
		r.observeRole()
		r.notify(true)
		r.observeFailures(l)
		<-l.ended
		r.notify(false)
	}
}

func (r *Raft) notify(leader bool) {
	select {
	case <-r.leaderCh:
	default:
	}
	r.leaderCh <- leader
	if r.conf.NotifyCh != nil {
		send(r.ctx, r.conf.NotifyCh, leader)
	}
}

// send blocks until ctx ends. After that it still sends if c is ready.
func send[T any](ctx context.Context, c chan<- T, v T) bool {
	select {
	case c <- v:
		return true
	default:
	}
	select {
	case c <- v:
		return true
	case <-ctx.Done():
		return false
	}
}

// LeaderCh receives true when this server becomes the leader, and false when it steps down. A slow receiver gets only
// the latest value; Config.NotifyCh gets all.
func (r *Raft) LeaderCh() <-chan bool { return r.leaderCh }

// current returns the current leadership, or nil if this server is not the leader.
func (r *Raft) current() *leadership {
	if l := r.leading.Load(); l != nil && l.ctx.Err() == nil {
		return l
	}
	return nil
}

// leadership is like current, but waits while a newly elected leader applies earlier terms, because followers already
// forward requests to it.
func (r *Raft) leadership(timeout time.Duration) (*leadership, error) {
	for waited := time.Duration(0); timeout <= 0 || waited < timeout; waited += pollInterval {
		if l := r.current(); l != nil {
			return l, nil
		}
		if s := r.status(); s.Leader != s.ID || s.Stopped != "" || !sleep(r.ctx, pollInterval) {
			return nil, r.translate(raft.ErrNotLeader)
		}
	}
	return nil, raft.ErrEnqueueTimeout
}

// translate returns hashicorp/raft's error for err, if there is one. ErrNotLeader promises that nothing has happened.
func (r *Raft) translate(err error) error {
	switch {
	case err == nil:
		return nil
	case r.ctx.Err() != nil || errors.Is(err, balsa.ErrFailed) && !errors.Is(err, balsa.ErrRemoved):
		return raft.ErrRaftShutdown
	case errors.Is(err, balsa.ErrNotCommitted) && errors.Is(err, balsa.ErrNotLeader):
		return raft.ErrNotLeader
	case errors.Is(err, balsa.ErrUnknownOutcome), errors.Is(err, context.Canceled), errors.Is(err, balsa.ErrNoLeader):
		return raft.ErrLeadershipLost
	}
	return err
}

// asLeader runs work in the background if this server leads.
func (r *Raft) asLeader(work func(*leadership) error) raft.Future {
	return async(func() (uint64, error) {
		l, err := r.leadership(0)
		if err == nil {
			err = work(l)
		}
		return 0, r.translate(err)
	})
}

// VerifyLeader confirms with a quorum that this server leads, and waits until the FSM has all committed commands.
func (r *Raft) VerifyLeader() raft.Future {
	return r.asLeader(func(l *leadership) error {
		_, err := l.node.Read(l.ctx, balsa.Linearizable)
		return errors.Join(err, l.ctx.Err()) // a read succeeds on a follower too
	})
}

// LeadershipTransfer transfers leadership to an up-to-date voter.
func (r *Raft) LeadershipTransfer() raft.Future {
	return r.asLeader(func(l *leadership) error { return l.node.TransferLeadership(r.ctx, 0) })
}

// LeadershipTransferToServer transfers leadership to the voter id, at its address in the configuration.
func (r *Raft) LeadershipTransferToServer(id raft.ServerID, _ raft.ServerAddress) raft.Future {
	return r.asLeader(func(l *leadership) error {
		if id == r.conf.LocalID {
			return fmt.Errorf("balsa: %q is the leader already: transfer leadership to another voter", id)
		}
		return l.node.TransferLeadership(r.ctx, ID(id))
	})
}
