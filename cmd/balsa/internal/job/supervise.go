package job

import (
	"syscall"
	"time"
)

// killInterval is the pause between two rounds of SIGKILL. A process that starts during a round is missed by it.
const killInterval = 50 * time.Millisecond

// supervisor decides when a job is stopped.
type supervisor struct {
	spec
	tree  *tree
	relay *relay

	deadline time.Time // of the lock
	expiry   <-chan time.Time

	killAt time.Time // zero until the job is being stopped
	kill   <-chan time.Time
}

// supervise returns when the command has finished, or the job has been stopped. orders is closed if the program has
// died.
func supervise(job spec, t *tree, signals *relay, orders <-chan order) (r Result) {
	s := &supervisor{spec: job, tree: t, relay: signals}
	if s.hasLock() {
		s.renew(s.TTL)
	}
	var finished, gone <-chan struct{} // nil until the exit code is known
	for {
		select {
		case o, isOpen := <-orders:
			if isOpen {
				s.follow(o)
			} else {
				orders = nil
				s.stop(s.delayWithoutRenewals())
			}
		case <-s.expiry:
			r.Expired = true
			s.stop(s.KillDelay)
		case r.Exit = <-t.exited:
			finished, gone = signals.commandEnded(r.Exit), t.gone
		case <-finished:
			if !s.isStopping() {
				return r
			}
			finished = nil
		case <-s.kill:
			t.signalAll(syscall.SIGKILL)
			s.kill = time.After(killInterval)
		case <-gone:
			return r
		}
	}
}

func (s *supervisor) follow(o order) {
	switch {
	case o.Stop:
		s.stop(s.KillDelay)
	case o.Signal != 0:
		s.relay.forward(o.Signal)
	default:
		s.renew(o.TTL)
	}
}

func (s *supervisor) renew(ttl time.Duration) {
	s.deadline, s.expiry = time.Now().Add(ttl), time.After(ttl)
}

// delayWithoutRenewals returns a kill delay with which the job ends while the lock is still held.
func (s *supervisor) delayWithoutRenewals() time.Duration {
	if !s.hasLock() {
		return s.KillDelay
	}
	return min(s.KillDelay, time.Until(s.deadline)/2)
}

func (s *supervisor) isStopping() bool { return !s.killAt.IsZero() }

// stop sends SIGTERM, unless it has done so before. SIGKILL follows within delay.
func (s *supervisor) stop(delay time.Duration) {
	if !s.isStopping() {
		s.relay.close()
		s.tree.signalAll(syscall.SIGTERM)
	}
	if at := time.Now().Add(delay); !s.isStopping() || at.Before(s.killAt) {
		s.killAt, s.kill = at, time.After(delay)
	}
}
