// Command member is one member of a cluster of three, in an application that embeds Balsa. The upgrade test builds it
// with two versions of Balsa, because one process cannot link two versions of a library.
//
//	member ID DIR ADDRESS ADDRESS ADDRESS
//
// It responds to each input line with one line. At the end of the input, it closes its node.
//
//	add N              adds N to the sum, and prints the new sum
//	open N             adds N in a new session, and prints the sum, the session ID and the serial number
//	again N ID SERIAL  retries that command
//	read               prints the sum after a linearizable read, and the log's first and last index
//	load               starts clients that add 1 again and again
//	unload             stops them, and prints how many additions were acknowledged
//	label N            sets the metadata of this member to N
//	dial ID            opens a peer stream to a member, and prints the ID with which that responds
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"iter"
	"log"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa"
)

// counter is the state machine.
type counter struct{ sum atomic.Int64 }

func (c *counter) Apply(batch iter.Seq[balsa.Entry[int64, int64]]) error {
	for e := range batch {
		e.Reply(c.sum.Add(e.Command))
	}
	return nil
}

func (c *counter) Snapshot() (func(io.Writer) error, error) {
	sum := c.sum.Load()
	return func(w io.Writer) error { return json.NewEncoder(w).Encode(sum) }, nil
}

func (c *counter) Restore(r io.Reader) error {
	var sum int64
	err := json.NewDecoder(r).Decode(&sum)
	c.sum.Store(sum)
	return err
}

type member struct {
	node    *balsa.Node[int64, int64]
	counter *counter
	id      balsa.NodeID

	clients      sync.WaitGroup
	stopClients  atomic.Bool
	acknowledged atomic.Int64
}

const timeout = 30 * time.Second

func main() {
	id, err := strconv.ParseUint(os.Args[1], 10, 64)
	if err != nil {
		log.Fatal(err)
	}
	// Snapshots are small and frequent, so that a member that was down receives one.
	config := balsa.Config{Dir: os.Args[2], ID: balsa.NodeID(id), SnapshotLogBytes: 4 << 10, LogTailBytes: 1,
		ClockDrift: 0.05, CompressSnapshots: id == 2}
	for i, address := range os.Args[3:] {
		config.Members = append(config.Members, balsa.Member{ID: balsa.NodeID(i + 1), Address: address})
	}
	m := &member{counter: &counter{}, id: config.ID}
	if m.node, err = balsa.Open(context.Background(), config, m.counter); err != nil {
		log.Fatal(err)
	}
	go m.serveStreams()
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		response, err := m.do(lines.Text())
		if err != nil {
			response = "error: " + err.Error()
		}
		fmt.Println(response)
	}
	if err := m.node.Close(); err != nil {
		log.Fatal(err)
	}
}

// serveStreams responds to each peer stream with the member's ID.
func (m *member) serveStreams() {
	for listener := m.node.Listener(); ; {
		conn, err := listener.Accept()
		if err != nil {
			return
		}
		fmt.Fprintln(conn, uint64(m.id))
		conn.Close()
	}
}

// runClient adds 1 until the clients are stopped. Without a session, a change of leader would leave the sum unknown.
func (m *member) runClient(s *balsa.Session[int64, int64]) {
	for !m.stopClients.Load() {
		ctx, cancel := context.WithTimeout(context.Background(), timeout)
		_, err := s.Propose(ctx, 1)
		cancel()
		if err != nil {
			log.Fatal(err)
		}
		m.acknowledged.Add(1)
	}
}

func (m *member) do(line string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	var verb string
	var n int64
	var session balsa.SessionState
	var serial uint64
	fmt.Sscan(line, &verb, &n, &session.ID, &serial)
	switch verb {
	case "add":
		r, err := m.node.Propose(ctx, n)
		return fmt.Sprint(r.Value), err
	case "open":
		s, err := m.node.NewSession(ctx)
		if err != nil {
			return "", err
		}
		request, err := s.NewRequest(n)
		if err != nil {
			return "", err
		}
		r, err := request.Propose(ctx)
		return fmt.Sprint(r.Value, s.State().ID, request.Serial()), err
	case "again":
		session.Wanted, session.Next = serial, serial+1
		s, err := m.node.ResumeSession(session)
		if err != nil {
			return "", err
		}
		request, err := s.Retry(serial, n)
		if err != nil {
			return "", err
		}
		r, err := request.Propose(ctx)
		return fmt.Sprint(r.Value), err
	case "read":
		_, err := m.node.Read(ctx, balsa.Linearizable)
		status := m.node.Status()
		return fmt.Sprint(m.counter.sum.Load(), status.FirstIndex, status.LastIndex), err
	case "load":
		m.stopClients.Store(false)
		for range 4 {
			s, err := m.node.NewSession(ctx)
			if err != nil {
				return "", err
			}
			m.clients.Go(func() { m.runClient(s) })
		}
		return "", nil
	case "unload":
		m.stopClients.Store(true)
		m.clients.Wait()
		return fmt.Sprint(m.acknowledged.Swap(0)), nil
	case "label":
		self := m.node.Status().Members[m.id-1]
		self.Data = fmt.Sprint(n)
		return "", m.node.AddMember(ctx, self)
	case "dial":
		conn, err := m.node.Dial(ctx, balsa.NodeID(n))
		if err != nil {
			return "", err
		}
		defer conn.Close()
		_, err = fmt.Fscan(conn, &n)
		return fmt.Sprint(n), err
	}
	return "", fmt.Errorf("there is no %q", line)
}
