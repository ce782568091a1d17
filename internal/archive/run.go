package archive

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"sync"
	"time"
)

// Runner runs the goroutines of an Uploader.
type Runner struct {
	*Uploader
	wake   chan struct{}
	ask    chan struct{} // see AskPeersSoon
	calls  chan func()   // run between two steps
	cancel context.CancelFunc
	done   chan struct{}

	interrupt context.CancelFunc // cancels the current step, and all later ones
}

// Start runs an uploader until Stop, or until ctx is done. fulls is a semaphore for the full backups of all groups.
// The uploader's archive must be from New.
func Start(ctx context.Context, u *Uploader, fulls chan struct{}) *Runner {
	r := &Runner{
		Uploader: u, wake: make(chan struct{}, 1), ask: make(chan struct{}, 1), calls: make(chan func()),
		done: make(chan struct{}),
	}
	ctx, r.cancel = context.WithCancel(ctx)
	var steps context.Context
	steps, r.interrupt = context.WithCancel(ctx)
	go r.run(ctx, steps, fulls)
	return r
}

// run is the goroutine of StepLog. Each event of the select chooses the next step. After a step it starts StepFull on a
// second goroutine, if that has work and is not running yet. steps ends at Flush, which then uploads through r.calls,
// and ctx ends at Stop.
func (r *Runner) run(ctx, steps context.Context, fulls chan struct{}) {
	defer close(r.done)
	defer r.archive.Store.CloseIdle()
	if ready := r.archive.Ready; ready != nil {
		select {
		case <-ready:
		case <-steps.Done():
			return
		}
	}
	var running sync.WaitGroup
	defer running.Wait()
	busy := make(chan struct{}, 1) // full while StepFull runs
	ticker := time.NewTicker(r.options.LogInterval)
	defer ticker.Stop()
	var polls <-chan time.Time
	if r.options.LogInterval > pollMax {
		polls = time.Tick(pollMax)
	}
	for step := r.StepLog; ; {
		if steps.Err() == nil {
			step(steps)
		}
		reason, audit := r.due()
		isDue := reason != "" || audit || r.trial.isDue()
		if len(busy) == 0 && isDue && steps.Err() == nil {
			busy <- struct{}{}
			running.Go(func() { r.runFull(ctx, fulls); <-busy })
		}
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
			step = r.StepLogWithBackoff
		case <-r.wake:
			step = r.StepLog
		case <-r.ask:
			step = r.askPeers
		case <-polls:
			step = r.stepPoll
		case call := <-r.calls:
			call()
			step = func(context.Context) {}
		}
	}
}

// stepPoll runs between log steps. Otherwise a long LogInterval would delay this leader's objections, and prolong its
// wait for those of others.
func (r *Runner) stepPoll(ctx context.Context) {
	c := r.shipper.current()
	switch r.observeTerm() {
	case 0:
	case c.term:
		if !r.options.Quiet {
			r.poll(ctx, false) // the next StepLog reports an error
		}
	default:
		r.StepLogWithBackoff(ctx)
	}
}

func (r *Runner) runFull(ctx context.Context, fulls chan struct{}) {
	select {
	case fulls <- struct{}{}:
		r.StepFull(ctx)
		<-fulls
	case <-ctx.Done():
	}
}

// Wake makes a new leader resume archiving immediately.
func (r *Runner) Wake() {
	if r.source.Leads() == 0 { // a step as a follower would drop the cursor that Flush needs after a transfer
		return
	}
	select {
	case r.wake <- struct{}{}:
	default:
	}
}

// AskPeersSoon makes a member whose Marker is not set ask its peers now, and not at its next step.
func (r *Runner) AskPeersSoon() {
	select {
	case r.ask <- struct{}{}:
	default:
	}
}

func (r *Runner) askPeers(ctx context.Context) {
	if m := r.options.Marker; !m.IsSet() {
		m.AskPeers(ctx)
	}
}

// ErrNotLeader is returned by FullNow on a member that is not the leader.
var ErrNotLeader = errors.New("this member is not the leader, which takes the backups")

// checkInterval is the polling interval of a caller that waits for the uploader.
const checkInterval = 100 * time.Millisecond

// FullNow takes a full backup that includes all committed entries. It fails if a restore would not choose that backup
// by default.
func (r *Runner) FullNow(ctx context.Context) error {
	term := r.source.Leads()
	if term == 0 || !r.confirm(ctx, term) {
		return cmp.Or(ctx.Err(), ErrNotLeader)
	}
	request := r.requestFull()
	r.Wake()
	for r.pause(ctx) && r.source.Leads() == term {
		if done, err := r.outcome(request); done && r.source.Leads() == term {
			return err
		}
	}
	return cmp.Or(ctx.Err(), ErrNotLeader)
}

// The timeouts of a shutdown: for an unresponsive store, for the leader to start archiving, and for the last uploads.
const silenceMax, settleTimeMax, flushTimeMax = 2 * time.Second, 10 * time.Second, 20 * time.Second

// Settle waits while the cluster's leader starts to archive. A member calls it before it leaves the quorum.
func (r *Runner) Settle() {
	ctx, cancel := r.whileResponsive(silenceMax/2, settleTimeMax)
	defer cancel()
	for r.isStarting(ctx) && r.pause(ctx) {
		r.Wake()
	}
}

// Flush archives what this member has applied, and stops its uploads.
func (r *Runner) Flush() {
	r.interrupt() // a step may be waiting for a quorum that has already stopped
	ctx, cancel := r.whileResponsive(silenceMax, flushTimeMax)
	defer cancel()
	result := make(chan error, 1)
	err := context.DeadlineExceeded
	select {
	case r.calls <- func() { result <- r.finishWithRetries(ctx) }:
		select {
		case err = <-result:
		case <-ctx.Done():
		}
	case <-ctx.Done():
	case <-r.done:
		return
	}
	if errors.Is(err, context.DeadlineExceeded) || ctx.Err() != nil {
		r.options.Logger.Warn("timed out archiving the last entries before the shutdown")
	} else if err != nil {
		r.options.Logger.Warn("failed to archive the last entries before the shutdown", "error", err)
	}
}

func (r *Runner) finishWithRetries(ctx context.Context) error {
	for c, backingUp := r.snapshot(); backingUp && !c.isRestorable() && r.pause(ctx); {
		c, backingUp = r.snapshot()
	}
	for {
		switch err := r.Finish(ctx); {
		case err == nil, err == errNotContinued, err == errOtherRecipients, err == errNoRecipients,
			errors.Is(err, fs.ErrPermission), errors.Is(err, ErrSourceStopped), errors.Is(err, errVanished),
			!r.pause(ctx):
			return err
		}
	}
}

// pause sleeps for checkInterval. It returns false if ctx is done or the runner has stopped.
func (r *Runner) pause(ctx context.Context) bool {
	select {
	case <-time.After(checkInterval):
		return true
	case <-ctx.Done():
	case <-r.done:
	}
	return false
}

// whileResponsive returns a context that expires after limit, or after silence if the store has not responded by then.
func (r *Runner) whileResponsive(silence, limit time.Duration) (context.Context, func()) {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	responses := r.archive.retrier.Responses()
	check := time.AfterFunc(silence, func() {
		if r.archive.retrier.Responses() == responses {
			cancel()
		}
	})
	return ctx, func() { check.Stop(); cancel() }
}

// Stop interrupts the uploads, and waits until the state machine and the store are no longer in use.
func (r *Runner) Stop() {
	r.cancel()
	<-r.done
}
