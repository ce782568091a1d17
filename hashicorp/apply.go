package hashicorp

import (
	"context"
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
	submitted chan struct{} // closed once the fields below are set

	leadership *leadership // nil if it ended while the proposal was queued
	pending    *balsa.Future[any]
}

// Apply replicates a command. Commands are applied in the order of the calls. timeout bounds only the wait for space in
// the queue; zero means no limit. cmd must not be modified until the future completes.
//
// The FSM may call Apply, but must not wait for the future.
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
	term := r.electedTerm()
	if term == 0 {
		return completed(r.translate(raft.ErrNotLeader))
	}
	// In the pipeline, a rejection could fail other callers' commands too.
	if size := logHeaderBytes + len(log.Data) + len(log.Extensions); size > r.commandBytesMax {
		return completed(fmt.Errorf("%w: %d bytes, the limit is %d", balsa.ErrTooLarge, size, r.commandBytesMax))
	}
	p := &proposal{log: log, submitted: make(chan struct{})}
	p.wait = func() {
		result, err := p.outcome()
		p.index, p.response, p.err = r.machine.index(result.Index), result.Value, r.translate(err)
	}
	err := r.proposals.add(r.ctx, timeout, func() {
		defer close(p.submitted)
		if l, err := r.leadership(0); err == nil && l.term == term {
			p.leadership, p.pending = l, l.submit(&p.log)
		}
	})
	if err != nil {
		return completed(err)
	}
	return &p.future
}

func (p *proposal) outcome() (balsa.Result[any], error) {
	<-p.submitted
	if p.leadership == nil {
		return balsa.Result[any]{}, raft.ErrNotLeader
	}
	return p.pending.Wait(p.leadership.results)
}

// submit adds log to the pipeline.
func (l *leadership) submit(log *raft.Log) *balsa.Future[any] {
	log.AppendedAt = time.Now()
	pending := l.pipeline.Propose(l.ctx, log)
	if rejection(pending) != nil {
		// One failure breaks a pipeline permanently. Its successor must not overtake it.
		l.flush()
		l.pipeline = l.node.Pipeline()
		pending = l.pipeline.Propose(l.ctx, log)
	}
	l.last = pending
	return pending
}

// flush waits until the pipeline is empty, or the leadership ends.
func (l *leadership) flush() {
	if l.last == nil {
		return
	}
	select {
	case <-l.last.Done(): // Wait would abandon the command at a step-down
	case <-l.ctx.Done():
	}
}

// rejection returns the error of a command that is already known to have no effect, or nil.
func rejection(f *balsa.Future[any]) error {
	select {
	case <-f.Done():
		if _, err := f.Wait(context.Background()); errors.Is(err, balsa.ErrNotCommitted) {
			return err
		}
	default:
	}
	return nil
}
