package hand

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/balsa-raft/balsa/internal/sim/check"
	"github.com/balsa-raft/balsa/internal/sim/client"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/fault"
	"github.com/balsa-raft/balsa/internal/sim/operator"
	"github.com/balsa-raft/balsa/internal/sim/plan"
	"github.com/balsa-raft/balsa/raft"
)

// Actions on a process and its disk.

func errDown(m *cluster.Member) error { return fmt.Errorf("n%d is down", m.ID) }

func kill(m *cluster.Member) error { return die(m, cluster.Death{}) }

func cutPower(m *cluster.Member) error { return die(m, cluster.Death{Power: true}) }

func die(m *cluster.Member, d cluster.Death) error {
	if !m.Up {
		return errDown(m)
	}
	m.Die(d)
	return nil
}

func start(m *cluster.Member) error {
	switch {
	case m.Up:
		return fmt.Errorf("n%d is already running", m.ID)
	case m.Standing == cluster.IsRejected:
		return fmt.Errorf("n%d was rejected because its disk was lost: remove it, and add it again", m.ID)
	case m.Standing != cluster.IsMember:
		return fmt.Errorf("n%d is not a member: add it", m.ID)
	}
	m.Restart()
	return nil
}

// paused records whether a process is paused manually.
type paused struct{ yes bool }

var pauses = cluster.NewProcessNote[paused]()

// pause extends the process's pause in short increments, so that it can resume promptly.
func pause(m *cluster.Member) error {
	if !m.Up {
		return errDown(m)
	}
	if pauses.Of(m).yes {
		return fmt.Errorf("n%d is paused", m.ID)
	}
	pauses.Of(m).yes = true
	m.Logf("is paused")
	incarnation := m.Incarnation
	var wait func()
	wait = func() {
		if m.Up && m.Incarnation == incarnation && pauses.Of(m).yes {
			m.PausedUntil = max(m.PausedUntil, m.W.Now+2*pauseInterval)
			m.W.After(pauseInterval, wait)
		}
	}
	wait()
	return nil
}

const pauseInterval = 10 * time.Millisecond

func resume(m *cluster.Member) error {
	if !m.Up || !pauses.Of(m).yes {
		return fmt.Errorf("n%d is not paused", m.ID)
	}
	pauses.Of(m).yes = false
	m.Logf("goes on")
	m.Resume()
	return nil
}

// Mended ends a member's manual pause when all faults are healed.
func Mended(m *cluster.Member) { pauses.Of(m).yes = false }

func stall(m *cluster.Member) error {
	if !m.Up {
		return errDown(m)
	}
	m.StuckUntil, m.StuckButReads = fault.Never64, false
	m.Logf("has a disk that is stuck")
	return nil
}

func unstall(m *cluster.Member) error {
	if !m.Up || m.StuckUntil <= m.W.Now {
		return fmt.Errorf("the disk of n%d is not stalled", m.ID)
	}
	m.StuckUntil = 0
	m.Logf("has a disk that works again")
	return nil
}

// Client requests.

func write(m *cluster.Member) error {
	return request(m, func(c *client.Clients) *client.Operation { return c.Write(anonymous, m, 0) })
}

func read(m *cluster.Member) error { return readAs(m, plan.Linearizable) }

func peek(m *cluster.Member) error { return readAs(m, plan.Local) }

func readAs(m *cluster.Member, level plan.Level) error {
	return request(m, func(c *client.Clients) *client.Operation {
		return c.Read(anonymous, m, 0, check.Ask{Level: level})
	})
}

// anonymous is the client number of calls that are not made by one of the run's clients.
const anonymous = -1

// request starts a call without a timeout.
func request(m *cluster.Member, call func(*client.Clients) *client.Operation) error {
	if !m.Up {
		return errDown(m)
	}
	c := client.ClientsOf(m.W)
	op := call(c)
	op.Patient = true
	c.Register(op)
	return nil
}

// Leadership and membership actions.

var errNoLeader = errors.New("there is no leader")

func lead(m *cluster.Member) error {
	leader := m.W.Leader()
	switch {
	case leader == nil:
		return errNoLeader
	case leader == m:
		return fmt.Errorf("n%d is already the leader", m.ID)
	case len(operator.Requests.Of(leader).TransferRequests) > 0:
		return fmt.Errorf("n%d is transferring leadership to another member", leader.ID)
	}
	operator.Transfer(leader, m.ID)
	return nil
}

func wipe(m *cluster.Member) error {
	if !fault.MayLose(m.W, m) {
		return errors.New("only one disk may be lost at a time, and only once all voters have recorded each other's:" +
			" otherwise committed entries could be lost")
	}
	operator.Lose(m)
	m.Restart()
	return nil
}

func add(m *cluster.Member) error {
	leader, want, err := currentMembers(m.W)
	switch {
	case err != nil:
		return err
	case slices.ContainsFunc(want, func(o raft.Member) bool { return o.ID == m.ID }):
		return fmt.Errorf("n%d is a member", m.ID)
	case m.Incarnation > 0 && !operator.Replaced(m):
		return fmt.Errorf("the removal of n%d is not committed yet", m.ID)
	case m.Incarnation > 0:
		operator.Recycle(m)
	}
	operator.Install(m)
	operator.WishFor(leader, append(want, raft.Member{ID: m.ID, Suffrage: raft.Voter}), false, 0)
	return nil
}

func remove(m *cluster.Member) error {
	leader, want, err := currentMembers(m.W)
	if err != nil {
		return err
	}
	rest := slices.DeleteFunc(slices.Clone(want), func(o raft.Member) bool { return o.ID == m.ID })
	switch {
	case len(rest) == len(want):
		return fmt.Errorf("n%d is not a member", m.ID)
	case len(rest) == 0:
		return fmt.Errorf("n%d is the last member", m.ID)
	}
	operator.WishFor(leader, rest, false, 0)
	return nil
}

// currentMembers returns the leader and its list of members. It fails during a membership change.
func currentMembers(w *cluster.World) (*cluster.Member, []raft.Member, error) {
	leader := w.Leader()
	if leader == nil {
		return nil, nil, errNoLeader
	}
	if len(operator.Requests.Of(leader).Wishes) > 0 || !leader.Group.Status().Configuration.AtRest() {
		return nil, nil, errors.New("another membership change is in progress")
	}
	return leader, operator.Wants(leader), nil
}
