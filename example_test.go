package balsa_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"iter"
	"log"
	"os"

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

// This cluster has one member. For three, give each its own Dir and ID, and all of them the same Members.
func Example() {
	dir, err := os.MkdirTemp("", "balsa-example-*")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)

	ctx, state := context.Background(), &counter{}
	members := []balsa.Member{{ID: 1, Address: "127.0.0.1:0"}}
	node, err := balsa.Open(ctx, balsa.Config{Dir: dir, ID: 1, Members: members}, state)
	if err != nil {
		log.Fatal(err)
	}
	defer node.Close()

	result, err := node.Propose(ctx, 42) // durable on a quorum, and applied here
	if err != nil {
		log.Fatal(err)
	}
	_, err = node.Read(ctx, balsa.Linearizable) // state now has every acknowledged command
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(result.Value, state.sum) // with concurrent commands, state needs a lock
	// Output: 42 42
}
