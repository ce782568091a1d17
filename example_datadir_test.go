package balsa_test

import (
	"context"
	"fmt"
	"log"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/balsa-raft/balsa"
)

// The state of a stopped member bootstraps a new cluster. InitialState.Write could also import data from another
// system, in the format that the state machine's Restore reads.
func ExampleInitDataDir() {
	dir, err := os.MkdirTemp("", "balsa-example-*")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	config := func(name string) balsa.Config {
		return balsa.Config{
			Dir:     filepath.Join(dir, name),
			ID:      1,
			Members: []balsa.Member{{ID: 1, Address: "127.0.0.1:7001"}},
			Listen:  "127.0.0.1:0",
			Logger:  slog.New(slog.DiscardHandler),
		}
	}
	add := func(name string, n int) {
		node, err := balsa.Open(context.Background(), config(name), &counter{})
		if err != nil {
			log.Fatal(err)
		}
		defer node.Close()
		sum, err := node.Propose(context.Background(), n)
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println(sum.Value)
	}
	add("old", 40)

	machine := &counter{}
	folder, err := balsa.LoadDataDir(config("old"), machine)
	if err != nil {
		log.Fatal(err)
	}
	write, err := machine.Snapshot()
	if err != nil {
		log.Fatal(err)
	}
	if err := balsa.InitDataDir(config("new"), balsa.InitialState{Write: write, Index: folder.LastIndex}); err != nil {
		log.Fatal(err)
	}
	add("new", 2)
	// Output:
	// 40
	// 42
}
