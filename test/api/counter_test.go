package api_test

import (
	"encoding/json"
	"io"
	"iter"

	"github.com/balsa-raft/balsa"
)

// counter is a replicated state machine: a command is a number to add, its result the new sum.
type counter struct{ sum int }

func (c *counter) Apply(batch iter.Seq[balsa.Entry[int, int]]) error {
	for e := range batch {
		c.sum += e.Command
		e.Reply(c.sum)
	}
	return nil
}

func (c *counter) Snapshot() (func(io.Writer) error, error) {
	sum := c.sum
	return func(w io.Writer) error { return json.NewEncoder(w).Encode(sum) }, nil
}

func (c *counter) Restore(r io.Reader) error { return json.NewDecoder(r).Decode(&c.sum) }
