package api_test

import (
	"bytes"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/testkit/loopback"
)

// sharedLog is a log that several members write.
type sharedLog struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (p *sharedLog) Write(b []byte) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.text.Write(b)
}

// TestLogsNameMembers: logs, errors and the status write the ID of a member in one way, which is etcd's: the operators
// of a cluster look for a member everywhere with the same word.
func TestLogsNameMembers(t *testing.T) {
	t.Parallel()
	logs := &sharedLog{}
	first := balsa.NodeID(0xcba48311f94c89ab)
	c := newCluster(t, 0, func(config *balsa.Config) {
		config.ID += first - 1
		config.Logger = slog.New(slog.NewJSONHandler(logs, &slog.HandlerOptions{Level: slog.LevelDebug}))
	})
	for i := range 3 {
		c.members = append(c.members, balsa.Member{ID: first + balsa.NodeID(i), Address: loopback.Address(t)})
	}
	for i := range c.members {
		c.nodes, c.machines = append(c.nodes, nil), append(c.machines, nil)
		c.start(i)
		t.Cleanup(func() { c.stop(i) })
	}
	c.add(0, 1)
	absent := balsa.Member{ID: first + 3, Address: loopback.Address(t)}
	begin := balsa.Change{Members: append(slices.Clone(c.members), absent), Begin: true}
	refused := begin
	refused.Ready = true
	said := fmt.Sprint(c.change(1, refused))
	for until := time.Now().Add(patience); c.change(0, begin) != nil && time.Now().Before(until); {
		time.Sleep(10 * time.Millisecond)
	}
	for _, n := range c.nodes {
		said += fmt.Sprint(" ", n.Status().MembersPending, n.Transfer(t.Context(), first+9))
	}
	c.stop(2)
	logs.mu.Lock()
	defer logs.mu.Unlock()
	text := said + logs.text.String()
	for i := range balsa.NodeID(10) {
		if decimal := fmt.Sprintf("%d", first+i); strings.Contains(text, decimal) {
			at := strings.Index(text, decimal)
			t.Errorf("a member is called %s: ...%s...", decimal, text[max(0, at-200):min(len(text), at+100)])
		}
	}
	for _, want := range []string{
		`"member-id":"` + first.Hex(), "of leader cba48311f94c89a", "member " + absent.ID.Hex(),
		"member " + (first + 9).Hex(),
	} {
		if !strings.Contains(text, want) {
			t.Errorf("nothing says %q: %s", want, text)
		}
	}
}

// TestLogOfAMemberThatWaits: a server that was started with Config.Join, and that nobody has added, says what it waits
// for.
func TestLogOfAMemberThatWaits(t *testing.T) {
	t.Parallel()
	logs := &lockedLog{}
	node, err := balsa.Open(t.Context(), balsa.Config{
		Dir: t.TempDir(), ID: 4, Join: 7, Listen: loopback.Address(t),
		HeartbeatInterval: 10 * time.Millisecond, ElectionTimeout: 50 * time.Millisecond,
		Logger: slog.New(slog.NewTextHandler(logs, nil)),
	}, &adder{})
	if err != nil {
		t.Fatal(err)
	}
	defer node.Close()
	eventually(t, "the log says what the member waits for", func() bool {
		return strings.Contains(logs.String(), "add it to the cluster")
	})
}
