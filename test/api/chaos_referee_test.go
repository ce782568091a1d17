package api_test

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"iter"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/balsa-raft/balsa"
)

// referee knows the one history of a group. It outlives all crashes. So if a command is lost that was applied
// anywhere, the next one takes its position, and the referee sees it.
type referee struct {
	mu       sync.Mutex
	executed []uint64 // the commands' numbers, in order
	refused  []uint64
}

// execute records that a state machine applies a command as its n-th.
func (r *referee) execute(n int, command uint64) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if n == len(r.executed)+1 {
		switch {
		case slices.Contains(r.executed, command):
			return fmt.Errorf("command %d is executed twice", command)
		case slices.Contains(r.refused, command):
			return fmt.Errorf("command %d is executed, and was refused", command)
		}
		r.executed = append(r.executed, command)
	}
	return r.hasLocked(n, command)
}

// has returns an error unless the command is the n-th.
func (r *referee) has(n int, command uint64) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.hasLocked(n, command)
}

func (r *referee) hasLocked(n int, command uint64) error {
	switch {
	case n < 1 || n > len(r.executed):
		return fmt.Errorf("command %d has place %d of %d", command, n, len(r.executed))
	case r.executed[n-1] != command:
		return fmt.Errorf("command %d has place %d, which command %d had", command, n, r.executed[n-1])
	}
	return nil
}

func (r *referee) refuse(command uint64) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.refused = append(r.refused, command); slices.Contains(r.executed, command) {
		return fmt.Errorf("command %d is refused, and was executed", command)
	}
	return nil
}

func (r *referee) length() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.executed)
}

// chaosSeat is a group's Node in one process.
type chaosSeat struct {
	*balsa.Node[[]byte, int]
	group   *chaosGroup
	life    *chaosLife
	machine chaosMachine
}

// command returns a command that starts with a number of its own.
func (c *chaos) command(padding int) []byte {
	b := make([]byte, 8+padding)
	binary.LittleEndian.PutUint64(b, c.commands.Add(1))
	return b
}

func (s *chaosSeat) write(ctx context.Context, padding int) error {
	command := s.group.chaos.command(padding)
	result, err := s.Propose(ctx, command)
	return s.answered(command, result.Value, err)
}

var errDead = errors.New("the process is dead")

// answered checks the outcome of a command.
func (s *chaosSeat) answered(command []byte, place int, err error) error {
	g, number := s.group, binary.LittleEndian.Uint64(command)
	switch {
	case s.life.dead.Load():
		return errDead
	case err == nil:
		g.chaos.count("writes")
		g.check(g.referee.has(place, number))
	case errors.Is(err, balsa.ErrNotCommitted):
		g.chaos.count("writes refused")
		g.check(g.referee.refuse(number))
	case errors.Is(err, balsa.ErrUnknownOutcome):
		g.chaos.count("writes unknown")
	default:
		g.check(fmt.Errorf("a write has none of the three outcomes: %w", err))
	}
	return err
}

// read checks that a linearizable read sees all that was applied anywhere before it.
func (s *chaosSeat) read(ctx context.Context) error {
	before := s.group.referee.length()
	if _, err := s.Read(ctx, balsa.Linearizable); err != nil {
		return err
	}
	sees := int(s.machine.count.Load())
	if s.life.dead.Load() {
		return errDead
	}
	if s.group.chaos.count("reads"); sees < before {
		s.group.check(fmt.Errorf("a read on host %d sees %d of %d commands", s.life.id, sees, before))
	}
	return nil
}

// chaosMachine counts commands, replies to each with its position, and shows the referee all that it does.
type chaosMachine struct {
	seat  *chaosSeat
	count atomic.Uint64
	last  uint64 // the last command's number

	fails atomic.Bool
}

var errUnlucky = errors.New("this machine was told to fail")

func (m *chaosMachine) Apply(batch iter.Seq[balsa.Entry[[]byte, int]]) error {
	for e := range batch {
		if m.fails.Load() {
			return errUnlucky
		}
		m.last = binary.LittleEndian.Uint64(e.Command)
		n := int(m.count.Add(1))
		if g := m.seat.group; !m.seat.life.dead.Load() {
			g.check(g.referee.execute(n, m.last))
		}
		e.Reply(n)
	}
	return nil
}

func (m *chaosMachine) Snapshot() (func(io.Writer) error, error) {
	m.seat.group.chaos.count("snapshots")
	state := []uint64{m.count.Load(), m.last}
	return func(w io.Writer) error { return binary.Write(w, binary.LittleEndian, state) }, nil
}

func (m *chaosMachine) Restore(r io.Reader) error {
	var state [2]uint64
	if err := binary.Read(r, binary.LittleEndian, &state); err != nil {
		return err
	}
	m.count.Store(state[0])
	m.last = state[1]
	if g := m.seat.group; state[0] > 0 && !m.seat.life.dead.Load() {
		g.chaos.count("snapshots restored")
		g.check(g.referee.execute(int(state[0]), m.last))
	}
	return nil
}
