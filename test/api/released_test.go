package api_test

import (
	"context"
	"encoding/json"
	"io"
	"iter"
	"log/slog"
	"maps"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/dev/released"
	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/dev/testkit/loopback"
)

// waitMax bounds a wait for something that takes milliseconds on an idle host.
const waitMax = 30 * time.Second

// booking is a command of an embedder's application, and its reply is the new balance.
type booking struct {
	Account string
	Amount  int
}

// bank is that application's state machine.
type bank struct {
	mu       sync.Mutex
	balances map[string]int
}

func emptyBank() *bank { return &bank{balances: map[string]int{}} }

func (b *bank) Apply(batch iter.Seq[balsa.Entry[booking, int]]) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	for e := range batch {
		b.balances[e.Command.Account] += e.Command.Amount
		e.Reply(b.balances[e.Command.Account])
	}
	return nil
}

func (b *bank) Snapshot() (func(io.Writer) error, error) {
	balances := b.all()
	return func(w io.Writer) error { return json.NewEncoder(w).Encode(balances) }, nil
}

func (b *bank) Restore(r io.Reader) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.balances = nil
	return json.NewDecoder(r).Decode(&b.balances)
}

func (b *bank) all() map[string]int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return maps.Clone(b.balances)
}

// bankNode is one member of that application's cluster.
type bankNode struct {
	*balsa.Node[booking, int]
	bank *bank
}

// bankConfig returns the Config of member 2 or 3, whose data a release has stored: 2 is an initial member, and 3 has
// joined.
func bankConfig(dir string, id balsa.NodeID, addresses map[balsa.NodeID]string) balsa.Config {
	c := balsa.Config{
		Dir: filepath.Join(dir, "member"+string('0'+rune(id))), ID: id, ClusterID: 11, Addresses: addresses,
		ClockDrift:        0.05,
		HeartbeatInterval: 50 * time.Millisecond, ElectionTimeout: time.Second, Logger: slog.New(slog.DiscardHandler),
		Members: []balsa.Member{{ID: 1, Address: addresses[1]}, {ID: 2, Address: addresses[2]}},
	}
	if id == 3 {
		first := c
		c.Members, c.Join, c.Listen, c.Advertise = nil, first.Cluster(), addresses[3], addresses[3]
	}
	return c
}

func openBank(t *testing.T, c balsa.Config) bankNode {
	t.Helper()
	b := bankNode{bank: emptyBank()}
	n, err := balsa.Open(t.Context(), c, b.bank)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { n.Close() })
	b.Node = n
	return b
}

// openCommand is a command of a session that was applied, but whose reply the session's owner has not seen.
type openCommand struct {
	Session balsa.SessionState
	Serial  uint64
	Command booking
	Result  balsa.Result[int]
}

// bankMember is the part of a member's configuration that the test compares.
type bankMember struct {
	ID          balsa.NodeID
	Address     string // of a member that has never started; the others have moved
	Learner     bool
	Priority    uint8
	Incarnation uint64
}

func (b bankNode) members() (all []bankMember) {
	for _, m := range b.Status().Members {
		if m.Incarnation != 0 {
			m.Address = ""
		}
		all = append(all, bankMember{m.ID, m.Address, m.Learner, m.Priority, m.Incarnation})
	}
	return all
}

// bankContent is the state that every member must have.
type bankContent struct {
	Balances map[string]int
	Members  []bankMember
	Sessions int
	Open     []openCommand
}

// expectBank compares a member's state with want. It also retries the open commands, and checks their replies.
func expectBank(t *testing.T, b bankNode, want bankContent) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), waitMax)
	defer cancel()
	if _, err := b.Read(ctx, balsa.Linearizable); err != nil {
		t.Fatal(err)
	}
	for _, open := range want.Open {
		s, err := b.ResumeSession(open.Session)
		if err != nil {
			t.Fatal(err)
		}
		ticket, err := s.Retry(open.Serial, open.Command)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := ticket.Propose(ctx); got != open.Result || err != nil {
			t.Errorf("member %d: %+v again: %+v, %v; the first result was %+v",
				b.Status().ID, open.Command, got, err, open.Result)
		}
	}
	status, members := b.Status(), b.members()
	if got := b.bank.all(); !maps.Equal(got, want.Balances) {
		t.Errorf("member %d has %v, want %v", status.ID, got, want.Balances)
	}
	if !slices.Equal(members, want.Members) || status.Sessions != want.Sessions {
		t.Errorf("member %d knows %+v and %d sessions, want %+v and %d",
			status.ID, members, status.Sessions, want.Members, want.Sessions)
	}
}

// TestReleasedEmbedder: the data that an application stored with each release is still readable: the state, the members
// and the sessions.
func TestReleasedEmbedder(t *testing.T) {
	long.Sweep(t)
	if released.Recording() != "" {
		recordBank(t)
		return
	}
	t.Parallel()
	for _, release := range released.All(t) {
		t.Run(release.Name, func(t *testing.T) {
			t.Parallel()
			dir := release.Folder(t, "embedder")
			var want bankContent
			if err := json.Unmarshal([]byte(release.Text(t, "embedder.json")), &want); err != nil {
				t.Fatal(err)
			}
			addresses := map[balsa.NodeID]string{1: loopback.Address(t), 2: loopback.Address(t), 3: loopback.Address(t)}
			for range 2 {
				two, three := openBank(t, bankConfig(dir, 2, addresses)), openBank(t, bankConfig(dir, 3, addresses))
				expectBank(t, two, want)
				expectBank(t, three, want)
				r, err := three.Propose(t.Context(), booking{"since", 1})
				if err != nil {
					t.Fatal(err)
				}
				want.Balances["since"] = r.Value
				expectBank(t, two, want)
				if err := two.Close(); err != nil {
					t.Error(err)
				}
				three.Close()
			}
			if want.Balances["since"] != 2 {
				t.Errorf("of two new commands %d were applied", want.Balances["since"])
			}
		})
	}
}
