package balsatest_test

import (
	"encoding/json"
	"io"
	"iter"
	"math/rand/v2"
	"testing"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/balsatest"
)

// stock counts the articles in a warehouse.
type stock struct{ pieces map[string]int }

// movement is a command that adds or removes pieces of an article.
type movement struct {
	Article string
	Pieces  int
}

// result is the reply to a movement. A rejected command is an ordinary result, not an error of Apply.
type result struct {
	Left    int
	Refused string
}

func newStock() *stock { return &stock{pieces: map[string]int{}} }

func (s *stock) Apply(batch iter.Seq[balsa.Entry[movement, result]]) error {
	for e := range batch {
		m := e.Command
		left := s.pieces[m.Article] + m.Pieces
		if left < 0 {
			e.Reply(result{Left: s.pieces[m.Article], Refused: "insufficient stock"})
			continue
		}
		s.pieces[m.Article] = left
		e.Reply(result{Left: left})
	}
	return nil
}

func (s *stock) Snapshot() (func(io.Writer) error, error) {
	b, err := json.Marshal(s.pieces) // capture the state now: Apply continues while the snapshot is written
	return func(w io.Writer) error {
		_, err := w.Write(b)
		return err
	}, err
}

func (s *stock) Restore(r io.Reader) error {
	pieces := map[string]int{} // a new map, so that none of the old state remains
	err := json.NewDecoder(r).Decode(&pieces)
	s.pieces = pieces
	return err
}

// In an application this is a function TestStateMachine(t *testing.T) in the package of the state machine.
func ExampleStateMachine() {
	_ = func(t *testing.T) {
		balsatest.StateMachine(t,
			func() balsa.StateMachine[movement, result] { return newStock() },
			func(r *rand.Rand) movement {
				articles := []string{"log", "rope", "sail"}
				return movement{Article: articles[r.IntN(len(articles))], Pieces: r.IntN(20) - 10}
			},
			balsatest.Options[movement, result]{SameBytes: true}) // JSON sorts the keys of maps
	}
}
