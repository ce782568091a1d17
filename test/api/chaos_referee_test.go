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

// checker records the single history of a group, and survives all crashes. If a command that was applied anywhere is
// lost, the next one takes its position, and the checker detects that.
type checker struct {
	mu       sync.Mutex
	applied  []uint64 // the commands' numbers, in order
	rejected []uint64
}

// recordApply records that a state machine applies a command as its n-th.
func (r *checker) recordApply(n int, command uint64) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if n == len(r.applied)+1 {
		switch {
		case slices.Contains(r.applied, command):
			return fmt.Errorf("command %d was applied twice", command)
		case slices.Contains(r.rejected, command):
			return fmt.Errorf("command %d was applied after it was rejected", command)
		}
		r.applied = append(r.applied, command)
	}
	return r.checkPositionLocked(n, command)
}

// checkPosition returns an error unless the command is the n-th.
func (r *checker) checkPosition(n int, command uint64) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.checkPositionLocked(n, command)
}

func (r *checker) checkPositionLocked(n int, command uint64) error {
	switch {
	case n < 1 || n > len(r.applied):
		return fmt.Errorf("command %d has position %d of %d", command, n, len(r.applied))
	case r.applied[n-1] != command:
		return fmt.Errorf("command %d has position %d, which command %d had", command, n, r.applied[n-1])
	}
	return nil
}

func (r *checker) recordReject(command uint64) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.rejected = append(r.rejected, command); slices.Contains(r.applied, command) {
		return fmt.Errorf("command %d was rejected after it was applied", command)
	}
	return nil
}

func (r *checker) length() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.applied)
}

// chaosReplica is a group's Node in one process.
type chaosReplica struct {
	*balsa.Node[[]byte, int]
	group   *chaosGroup
	life    *chaosProcess
	machine chaosMachine
}

// command returns a command that starts with a unique number.
func (c *chaos) command(padding int) []byte {
	b := make([]byte, 8+padding)
	binary.LittleEndian.PutUint64(b, c.commands.Add(1))
	return b
}

func (s *chaosReplica) write(ctx context.Context, padding int) error {
	command := s.group.chaos.command(padding)
	result, err := s.Propose(ctx, command)
	return s.checkOutcome(command, result.Value, err)
}

var errDead = errors.New("the process is dead")

// checkOutcome checks the outcome of a command.
func (s *chaosReplica) checkOutcome(command []byte, position int, err error) error {
	g, number := s.group, binary.LittleEndian.Uint64(command)
	switch {
	case s.life.dead.Load():
		return errDead
	case err == nil:
		g.chaos.count("writes")
		g.check(g.referee.checkPosition(position, number))
	case errors.Is(err, balsa.ErrNotCommitted):
		g.chaos.count("writes rejected")
		g.check(g.referee.recordReject(number))
	case errors.Is(err, balsa.ErrUnknownOutcome):
		g.chaos.count("writes unknown")
	default:
		g.check(fmt.Errorf("a write has none of the three outcomes: %w", err))
	}
	return err
}

// read checks that a linearizable read sees all that was applied anywhere before it.
func (s *chaosReplica) read(ctx context.Context) error {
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

// chaosMachine counts commands, replies to each with its position, and reports every apply to the checker.
type chaosMachine struct {
	replica *chaosReplica
	count   atomic.Uint64
	last    uint64 // the last command's number

	fails atomic.Bool
}

var errInjected = errors.New("injected state machine failure")

func (m *chaosMachine) Apply(batch iter.Seq[balsa.Entry[[]byte, int]]) error {
	for e := range batch {
		if m.fails.Load() {
			return errInjected
		}
		m.last = binary.LittleEndian.Uint64(e.Command)
		n := int(m.count.Add(1))
		if g := m.replica.group; !m.replica.life.dead.Load() {
			g.check(g.referee.recordApply(n, m.last))
		}
		e.Reply(n)
	}
	return nil
}

func (m *chaosMachine) Snapshot() (func(io.Writer) error, error) {
	m.replica.group.chaos.count("snapshots")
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
	if g := m.replica.group; state[0] > 0 && !m.replica.life.dead.Load() {
		g.chaos.count("snapshots restored")
		g.check(g.referee.recordApply(int(state[0]), m.last))
	}
	return nil
}
