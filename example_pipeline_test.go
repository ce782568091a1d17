package balsa_test

import (
	"context"
	"fmt"
	"log"
	"log/slog"
	"os"

	"github.com/balsa-raft/balsa"
)

// One goroutine keeps a thousand commands in flight. They take effect in order.
func ExampleNode_Pipeline() {
	ctx := context.Background()
	dir, err := os.MkdirTemp("", "balsa-example-*")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	node, err := balsa.Open(ctx, balsa.Config{
		Dir:     dir,
		ID:      1,
		Members: []balsa.Member{{ID: 1, Address: "127.0.0.1:0"}},
		Logger:  slog.New(slog.DiscardHandler),
	}, &counter{})
	if err != nil {
		log.Fatal(err)
	}
	defer node.Close()

	pipeline := node.Pipeline()
	var counted []*balsa.Future[int]
	for range 1000 {
		counted = append(counted, pipeline.Propose(ctx, 1)) // it does not wait for the result
	}
	for _, c := range counted {
		if _, err := c.Wait(ctx); err != nil {
			log.Fatal(err) // the pipeline is broken: continue with a new one
		}
	}
	last, _ := counted[len(counted)-1].Wait(ctx)
	fmt.Println(last.Value)
	// Output: 1000
}
