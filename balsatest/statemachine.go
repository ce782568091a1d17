package balsatest

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/balsa-raft/balsa"
)

// StateMachine tests that a state machine meets the contract of balsa.StateMachine. The zero value of o is valid.
//
// create returns a new, empty state machine. It is called hundreds of times.
//
// command generates a random command. It should generate every kind of command, over few enough keys that commands
// conflict. It must depend only on the generator that it is given.
func StateMachine[C, R any](
	t *testing.T, create func() balsa.StateMachine[C, R], command func(*rand.Rand) C, o Options[C, R],
) {
	for _, c := range checks[C, R]() {
		t.Run(c.name, func(t *testing.T) {
			if err := runCheck(c, create, command, o); err != nil {
				t.Error(err)
			}
		})
	}
}

// check is one named test of the contract.
type check[C, R any] struct {
	name string
	run  func(s *subject[C, R], round uint64)
}

func checks[C, R any]() []check[C, R] {
	return []check[C, R]{
		{"commands", (*subject[C, R]).checkCommands},
		{"answers", (*subject[C, R]).checkResults},
		{"batches", (*subject[C, R]).checkBatches},
		{"snapshots", (*subject[C, R]).checkSnapshots},
		{"writers", (*subject[C, R]).checkWriters},
		{"restores", (*subject[C, R]).checkRestores},
		{"readers", (*subject[C, R]).checkReaders},
	}
}

// rounds is the number of histories per check, from short to long. A failure in a short history is easier to debug.
const rounds = 4

func runCheck[C, R any](
	c check[C, R], create func() balsa.StateMachine[C, R], command func(*rand.Rand) C, o Options[C, R],
) error {
	for round := range uint64(rounds) {
		s := newSubject(create, command, o, round)
		if err := s.run(func(s *subject[C, R]) { c.run(s, round) }); err != nil {
			return fmt.Errorf("history %d of seed %d, %d commands: %w", round, o.Seed, s.length, err)
		}
	}
	return nil
}

// checkResults checks that Apply returns no error, and that no Reply is called after it has returned. The commands'
// bytes must stay unmodified, even after a snapshot.
func (s *subject[C, R]) checkResults(uint64) {
	p := s.player("a state machine").applyTo(s.length, s.some)
	p.checkUnmodified()
	p.snapshot()
	p.checkUnmodified()
	p.finish()
}

// checkBatches checks that results and state do not depend on how the commands are batched.
func (s *subject[C, R]) checkBatches(uint64) {
	s.player("a state machine").applyTo(s.length, one).finish()
	s.player("a state machine").applyTo(s.length, s.all).finish()
	s.player("a state machine").applyTo(s.length, s.some).finish()
	// Interleave two state machines, to detect state that they share by mistake.
	a, b := s.player("one of two state machines"), s.player("the other of two state machines")
	for a.applied < s.length {
		a.apply(min(s.some(), s.length-a.applied))
		b.applyTo(max(b.applied, a.applied-s.rand.IntN(5)), s.some)
	}
	b.finish()
	a.finish()
}
