package balsa_test

import (
	"context"
	"fmt"
	"log"
	"log/slog"
	"os"

	"github.com/balsa-raft/balsa"
)

// This example has a single host. For three, give each its own Dir and ID and the same Members, and join each group on
// all of them.
func ExampleStartGroup() {
	ctx := context.Background()
	dir, err := os.MkdirTemp("", "balsa-example-*")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)

	hosts := []balsa.Member{{ID: 1, Address: "127.0.0.1:0"}}
	host, err := balsa.OpenHost(ctx, balsa.Config{
		Dir:     dir,
		ID:      1,
		Members: hosts,
		Logger:  slog.New(slog.DiscardHandler),
	})
	if err != nil {
		log.Fatal(err)
	}
	defer host.Close()

	for id := range balsa.GroupID(3) {
		node, err := balsa.StartGroup(ctx, host, balsa.GroupConfig{ID: id + 1, Members: hosts}, &counter{})
		if err != nil {
			log.Fatal(err)
		}
		sum, err := node.Propose(ctx, 10*int(id))
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println(sum.Value)
	}
	fmt.Println(host.Groups())
	// Output:
	// 0
	// 10
	// 20
	// [1 2 3]
}
