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
			if err := try(c, create, command, o); err != nil {
				t.Error(err)
			}
		})
	}
}

// check is one thing that is tested.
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

// rounds is how many histories each check has, from a short one to a long one. What fails after few commands is
// easier to understand.
const rounds = 4

func try[C, R any](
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

// checkResults: no Reply comes after Apply has returned, and Apply returns no error. The bytes of the commands
// stay as they are, also when the state machine writes a snapshot and forgets them.
func (s *subject[C, R]) checkResults(uint64) {
	p := s.player("a state machine").to(s.length, s.some)
	p.checkGiven()
	p.snapshot()
	p.checkGiven()
	p.end()
}

// checkBatches: state machines that get the same commands in different batches do the same.
func (s *subject[C, R]) checkBatches(uint64) {
	s.player("a state machine").to(s.length, one).end()
	s.player("a state machine").to(s.length, s.all).end()
	s.player("a state machine").to(s.length, s.some).end()
	// Side by side: then it shows if the two state machines share anything by mistake.
	a, b := s.player("one of two state machines"), s.player("the other of two state machines")
	for a.at < s.length {
		a.apply(min(s.some(), s.length-a.at))
		b.to(max(b.at, a.at-s.rand.IntN(5)), s.some)
	}
	b.end()
	a.end()
}
