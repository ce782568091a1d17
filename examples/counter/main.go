// Command counter is the smallest complete Balsa application: a counter replicated on three members. Kill any of them
// at any moment, or all at once: no acknowledged addition is lost.
//
//	go run ./examples/counter        # all three in one process, for a first look
//	curl -d add=5 127.0.0.1:8001     # prints the new count
//	curl 127.0.0.1:8002              # prints the count; any member serves any request
//
// In production each member is a process on its own server. All get the same flags, except for -id:
//
//	go run ./examples/counter -id 1  # and -id 2 and -id 3 in two other terminals
package main

import (
	"context"
	"encoding/binary"
	"errors"
	"flag"
	"fmt"
	"io"
	"iter"
	"log"
	"net/http"
	"os"
	"os/signal"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/balsa-raft/balsa"
)

// counter is the replicated state machine: a command is a number to add, and its result is the new count.
type counter struct{ count atomic.Int64 } // requests read it while Apply adds

func (c *counter) Apply(batch iter.Seq[balsa.Entry[int64, int64]]) error {
	for e := range batch {
		e.Reply(c.count.Add(e.Command))
	}
	return nil
}

func (c *counter) Snapshot() (func(io.Writer) error, error) {
	count := c.count.Load() // capture it now: Apply continues while the snapshot is written
	return func(w io.Writer) error { return binary.Write(w, binary.BigEndian, count) }, nil
}

func (c *counter) Restore(r io.Reader) error {
	var count int64
	err := binary.Read(r, binary.BigEndian, &count)
	c.count.Store(count)
	return err
}

const requestTimeout = 5 * time.Second // without a quorum, no request succeeds

func main() {
	id := flag.Int("id", 0, "the `number` of this member, from 1 (default: all members run in this process)")
	dir := flag.String("dir", "counter-data", "the data `directory`; each member uses a subdirectory")
	peers := flag.String("peers", "127.0.0.1:7001,127.0.0.1:7002,127.0.0.1:7003",
		"the members' peer `addresses`, in the order of their numbers")
	listen := flag.String("listen", "",
		"the `address` on which this member listens for peers (default: its own in -peers)")
	clients := flag.String("clients", "127.0.0.1:8001,127.0.0.1:8002,127.0.0.1:8003",
		"the members' HTTP `addresses`, in the same order")
	flag.Parse()
	var members []balsa.Member
	for i, address := range strings.Split(*peers, ",") {
		members = append(members, balsa.Member{ID: balsa.NodeID(i + 1), Address: address})
	}
	addresses := strings.Split(*clients, ",")
	if flag.NArg() > 0 || *id < 0 || *id > len(members) || len(addresses) != len(members) {
		log.Fatalf("-id must be 1 to %d, and -peers and -clients equally long; see -help", len(members))
	}

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // a second Ctrl-C skips the graceful shutdown
	var running sync.WaitGroup
	for i, m := range members {
		if *id != 0 && *id != i+1 {
			continue
		}
		running.Go(func() {
			config := balsa.Config{
				Dir: filepath.Join(*dir, strconv.Itoa(i+1)), ID: m.ID, Members: members, Listen: *listen,
			}
			if err := run(ctx, config, addresses[i]); err != nil {
				log.Fatal(err)
			}
		})
	}
	running.Wait()
}

// run runs one member until ctx ends.
func run(ctx context.Context, config balsa.Config, address string) error {
	c := &counter{}
	node, err := balsa.Open(ctx, config, c)
	if err != nil {
		return err
	}
	defer node.Close()
	server := &http.Server{Addr: address, Handler: handler(node, c), ReadTimeout: 2 * requestTimeout}
	failed := make(chan error, 1)
	go func() { failed <- server.ListenAndServe() }()
	log.Printf("member %x: http://%s", config.ID, address)
	select {
	case err := <-failed:
		return err
	case <-node.Done(): // the node failed, for example on a disk error
		return node.Err()
	case <-ctx.Done():
	}
	// First drain the requests in flight. Then the member transfers leadership, if it is the leader.
	ctx, cancel := context.WithTimeout(context.Background(), 2*requestTimeout)
	defer cancel()
	return errors.Join(server.Shutdown(ctx), node.Close())
}

func handler(node *balsa.Node[int64, int64], c *counter) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /{$}", func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithTimeout(r.Context(), requestTimeout)
		defer cancel()
		// After this linearizable read, the count includes every addition that any member has acknowledged.
		if _, err := node.Read(ctx, balsa.Linearizable); err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
		fmt.Fprintln(w, c.count.Load())
	})
	mux.HandleFunc("POST /{$}", func(w http.ResponseWriter, r *http.Request) {
		n, err := strconv.ParseInt(r.FormValue("add"), 10, 64)
		if err != nil {
			http.Error(w, "add must be a whole number, as in curl -d add=5", http.StatusBadRequest)
			return
		}
		ctx, cancel := context.WithTimeout(r.Context(), requestTimeout)
		defer cancel()
		switch count, err := node.Propose(ctx, n); {
		case errors.Is(err, balsa.ErrUnknownOutcome):
			http.Error(w, "outcome unknown, read the count: "+err.Error(), http.StatusGatewayTimeout)
		case err != nil:
			http.Error(w, "it was not added: "+err.Error(), http.StatusServiceUnavailable)
		default:
			fmt.Fprintln(w, count.Value)
		}
	})
	return mux
}
