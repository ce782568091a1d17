package balsa_test

import (
	"context"
	"fmt"
	"io"
	"log"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"

	"github.com/balsa-raft/balsa"
)

// One member requests data that is not replicated from another, with HTTP over the peer port.
func ExampleNode_Dial() {
	ctx := context.Background()
	dir, err := os.MkdirTemp("", "balsa-example-*")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	members := []balsa.Member{{ID: 1, Address: "127.0.0.1:0"}, {ID: 2, Address: "127.0.0.1:0"}}
	var nodes []*balsa.Node[int, int]
	for i, m := range members {
		node, err := balsa.Open(ctx, balsa.Config{
			Dir:     filepath.Join(dir, fmt.Sprint(m.ID)),
			ID:      m.ID,
			Members: members,
			Logger:  slog.New(slog.DiscardHandler),
		}, &counter{})
		if err != nil {
			log.Fatal(err)
		}
		defer node.Close()
		members[i].Address = node.Address() // the actual port, for the next member
		go http.Serve(node.Listener(), http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			fmt.Fprintf(w, "member %d has %d degrees", m.ID, 20+m.ID)
		}))
		nodes = append(nodes, node)
	}

	// Once there is a leader, the members know each other's addresses.
	if _, err := nodes[0].Read(ctx, balsa.Linearizable); err != nil {
		log.Fatal(err)
	}
	client := http.Client{Transport: &http.Transport{
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) { return nodes[0].Dial(ctx, 2) },
	}}
	resp, err := client.Get("http://member/warmth")
	if err != nil {
		log.Fatal(err)
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(string(text))
	// Output: member 2 has 22 degrees
}
