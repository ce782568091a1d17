package hashicorp

import (
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/balsa-raft/balsa"
)

// queueMax bounds the commands that wait for the pipeline. Beyond it Apply blocks until its timeout.
const queueMax = 256

// proposal is a raft.Log that is queued for the pipeline.
type proposal struct {
	future
	log       raft.Log
	pending   *balsa.Future[any]
	submitted chan struct{} // closed once pending is set
}

// Apply replicates a command. Commands are applied in the order of the calls. timeout bounds only the wait for space in
// the queue; zero means no limit. cmd must not be modified until the future completes.
func (r *Raft) Apply(cmd []byte, timeout time.Duration) raft.ApplyFuture {
	return r.ApplyLog(raft.Log{Data: cmd}, timeout)
}

// ApplyLog is Apply for the Data and Extensions of log.
func (r *Raft) ApplyLog(log raft.Log, timeout time.Duration) raft.ApplyFuture {
	log.Type = raft.LogCommand
	return r.apply(log, timeout)
}

// Barrier completes once the FSM has applied all earlier commands.
func (r *Raft) Barrier(timeout time.Duration) raft.Future {
	return r.apply(raft.Log{Type: raft.LogBarrier}, timeout)
}

func (r *Raft) apply(log raft.Log, timeout time.Duration) *future {
	l, err := r.leadership(timeout)
	if err != nil {
		return completed(err)
	}
	return r.enqueue(l, log, timeout)
}

func (r *Raft) enqueue(l *leadership, log raft.Log, timeout time.Duration) *future {
	// In the pipeline, a rejection could fail other callers' commands too.
	if size := logHeaderBytes + len(log.Data) + len(log.Extensions); size > r.commandBytesMax {
		return completed(fmt.Errorf("%w: %d bytes, the limit is %d", balsa.ErrTooLarge, size, r.commandBytesMax))
	}
	p := &proposal{log: log, submitted: make(chan struct{})}
	p.wait = func() {
		result, err := l.outcome(p)
		p.index, p.response, p.err = r.machine.index(result.Index), result.Value, r.translate(err)
	}
	select {
	case l.queue <- p: // fast path without a timer
		return &p.future
	default:
	}
	select {
	case l.queue <- p:
	case <-l.ended:
	case <-after(timeout):
		return completed(raft.ErrEnqueueTimeout)
	}
	return &p.future
}

func (l *leadership) outcome(p *proposal) (balsa.Result[any], error) {
	select {
	case <-p.submitted:
	case <-l.ended:
	}
	if p.pending == nil {
		return balsa.Result[any]{}, raft.ErrNotLeader
	}
	return p.pending.Wait(l.ctx)
}

// submit moves proposals from the queue to a pipeline until the leadership ends.
func (l *leadership) submit() {
	defer close(l.ended)
	pipeline := l.node.Pipeline()
	var last *balsa.Future[any]
	for {
		select {
		case <-l.ctx.Done():
			return
		case p := <-l.queue:
			p.log.AppendedAt = time.Now()
			if p.pending = pipeline.Propose(l.ctx, &p.log); l.rejected(p.pending) {
				// One failure breaks a pipeline permanently. Its successor must not overtake it.
				if last != nil {
					last.Wait(l.ctx)
				}
				pipeline = l.node.Pipeline()
				p.pending = pipeline.Propose(l.ctx, &p.log)
			}
			last = p.pending
			close(p.submitted)
		}
	}
}

func (l *leadership) rejected(p *balsa.Future[any]) bool {
	select {
	case <-p.Done():
		_, err := p.Wait(l.ctx)
		return errors.Is(err, balsa.ErrNotCommitted)
	default:
		return false
	}
}
