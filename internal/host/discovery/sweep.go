package discovery

import (
	"slices"
	"time"

	"github.com/balsa-raft/balsa/raft"
)

// sweep is the enumeration of one host's groups.
type sweep struct {
	host  raft.NodeID
	after raft.GroupID  // the last group that it has returned
	due   time.Duration // of the next attempt; zero while the host is not connected
}

// sweepFailuresMax is the number of failed queries in a row after which a host is left to a later Step.
const sweepFailuresMax = 2

// Sweep records and reports all groups that list this host, which has just replaced its data directory. Step asks the
// hosts that do not respond now. An error is that of Round.Record.
func (t *Tracker) Sweep(r Round) error {
	t.hasReplaced, t.sweeps = func() bool { return true }, nil
	for _, host := range r.Hosts {
		if err := t.sweep(r, sweep{host: host}); err != nil {
			return err
		}
	}
	return nil
}

// continueSweeps asks the hosts that are back.
func (t *Tracker) continueSweeps(r Round) error {
	sweeps := t.sweeps
	t.sweeps = nil
	for _, s := range sweeps {
		switch {
		case !slices.Contains(r.Hosts, s.host):
			continue
		case !r.IsConnected(s.host):
			s.due = 0
		case s.due == 0: // a host connects before its application has started its groups
			s.due = r.Now + recheckTimeouts*r.Timeout
		case s.due <= r.Now:
			if err := t.sweep(r, s); err != nil {
				return err
			}
			continue
		}
		t.sweeps = append(t.sweeps, s)
	}
	return nil
}

// sweep asks a host for the rest of its groups. If that fails, it keeps the sweep for continueSweeps.
func (t *Tracker) sweep(r Round, s sweep) error {
	for failures := 0; failures < sweepFailuresMax; {
		l, err := r.NextGroup(s.host, s.after)
		if err != nil {
			failures++
			continue
		}
		if l.Group <= s.after {
			return nil
		}
		s.after, failures = l.Group, 0
		if err := t.report(r, s.host, l); err != nil {
			return err
		}
	}
	s.due = 0
	t.sweeps = append(t.sweeps, s)
	return nil
}
