package hashicorp

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/balsa-raft/balsa"
)

// leadership is the state of one term in which this server is the leader.
type leadership struct {
	node      *node
	term      balsa.Term
	since     time.Time
	ctx       context.Context // from Node.WaitLeadership
	results   context.Context // like ctx, but it lasts until awaitResults returns
	recording chan struct{}   // a semaphore for recordConfiguration

	// Owned by the worker of Raft.proposals.
	pipeline *balsa.Pipeline[*raft.Log, any]
	last     *balsa.Future[any]
}

// lead serves each term in which n is the leader.
func (r *Raft) lead(n *node) {
	var workers sync.WaitGroup
	defer workers.Wait()
	for r.ctx.Err() == nil && n.Err() == nil {
		ctx, term, err := n.WaitLeadership(r.ctx)
		if err != nil {
			sleep(r.ctx, pollInterval)
			continue
		}
		results, abandon := context.WithCancel(context.WithoutCancel(ctx))
		l := &leadership{
			node: n, term: term, since: time.Now(), ctx: ctx, results: results, recording: make(chan struct{}, 1),
			pipeline: n.Pipeline(),
		}
		workers.Go(func() {
			defer abandon()
			<-ctx.Done()
			r.awaitResults(l)
		})
		if r.machine.upload.Load() != nil { // any command of this term cancels an earlier leader's Restore
			l.barrier()
		}
		r.recordConfiguration(l)
		if ctx.Err() != nil {
			continue
		}
		workers.Go(func() { r.recordConfigurations(l) })
		r.leading.Store(l)
		r.observeRole()
		r.notify(true)
		r.observeFailures(l)
		r.notify(false)
	}
}

// awaitResults waits, after a step-down, until the FSM has applied the committed entries of the term. Otherwise their
// callers would get ErrLeadershipLost, and a retry would apply them twice.
func (r *Raft) awaitResults(l *leadership) {
	s := l.node.Status()
	if s.Term > l.term { // the next leader may commit the rest; after a loss of the quorum none is in reach
		select {
		case <-time.After(r.conf.HeartbeatTimeout):
		case <-l.node.Done():
		}
	}
	last := l.node.Status().LastIndex
	for {
		s = l.node.Status()
		applied := s.AppliedIndex >= min(last, s.CommitIndex, s.DurableIndex)
		if applied || s.Stopped != "" || !sleep(r.ctx, pollInterval) {
			return
		}
	}
}

// barrier waits until an entry of this term is applied. It overtakes the queued commands.
func (l *leadership) barrier() error { return l.propose(&raft.Log{Type: raft.LogBarrier}) }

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

// electedTerm returns the term in which this server is the leader, even if it still applies earlier terms, or zero.
func (r *Raft) electedTerm() balsa.Term {
	if l := r.current(); l != nil {
		return l.term
	}
	if s := r.status(); s.Leader == s.ID {
		return s.Term
	}
	return 0
}

// leadership is like current, but waits while a newly elected leader applies earlier terms, because followers already
// forward requests to it. It must not run on the goroutine of a caller, which may be the FSM.
func (r *Raft) leadership(timeout time.Duration) (*leadership, error) {
	for waited := time.Duration(0); timeout <= 0 || waited < timeout; waited += pollInterval {
		if l := r.current(); l != nil {
			return l, nil
		}
		if r.electedTerm() == 0 || !sleep(r.ctx, pollInterval) {
			return nil, r.translate(raft.ErrNotLeader)
		}
	}
	return nil, raft.ErrEnqueueTimeout
}

// translate returns hashicorp/raft's error for err, if there is one. ErrNotLeader promises that nothing has happened.
func (r *Raft) translate(err error) error {
	ended := errors.Is(err, context.Canceled) || errors.Is(err, balsa.ErrFailed) || errors.Is(err, balsa.ErrClosed)
	switch {
	case err == nil:
		return nil
	case r.ctx.Err() != nil || errors.Is(err, balsa.ErrFailed) && !needsRejoin(err) && !isDiskFull(err):
		return raft.ErrRaftShutdown
	case errors.Is(err, balsa.ErrNotCommitted) && (ended || errors.Is(err, balsa.ErrNotLeader)):
		return raft.ErrNotLeader
	case ended, errors.Is(err, balsa.ErrUnknownOutcome), errors.Is(err, balsa.ErrNoLeader):
		return raft.ErrLeadershipLost
	}
	return err
}

// translateLocal is translate for a call that needs no leader, and so reports a full disk as such.
func (r *Raft) translateLocal(err error) error {
	if isDiskFull(err) && r.ctx.Err() == nil {
		return err
	}
	return r.translate(err)
}

// VerifyLeader confirms with a quorum that this server leads. Unless an FSM is the caller, it also waits until the FSM
// has all committed commands.
func (r *Raft) VerifyLeader() raft.Future {
	verify := r.verifyByRead
	if r.machine.isCaller() {
		verify = r.verifyByCommit
	}
	return async(func() (uint64, error) { return 0, r.translate(verify()) })
}

func (r *Raft) verifyByRead() error {
	l, err := r.leadership(0)
	if err != nil {
		return err
	}
	_, err = l.node.Read(l.ctx, balsa.Linearizable)
	return errors.Join(err, l.ctx.Err()) // a read succeeds on a follower too
}

// verifyByCommit waits until this server has committed a new entry, which does not involve the FSM.
func (r *Raft) verifyByCommit() error {
	term, n := r.electedTerm(), r.node.Load()
	if term == 0 {
		return raft.ErrNotLeader
	}
	for range 2 { // the first status may lack an entry that was replicated before the call
		last := n.Status().LastIndex
		barrier := n.Pipeline().Propose(r.ctx, &raft.Log{Type: raft.LogBarrier, AppendedAt: time.Now()})
		for committed := false; !committed; {
			if err := rejection(barrier); err != nil {
				return err
			}
			running, s := sleep(r.ctx, pollInterval), r.status()
			if !running || s.Leader != s.ID || s.Term != term {
				return raft.ErrLeadershipLost
			}
			committed = s.CommitIndex > last
		}
	}
	return nil
}
