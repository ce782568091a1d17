package recording

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/released"
	"github.com/balsa-raft/balsa/raft"
)

// slowLink delivers the leader's messages to one follower, at 1 MB/s and after at least 40 ms.
type slowLink struct {
	to      raft.NodeID
	isDown  bool
	freeAt  raft.Nanos
	pending []delayed
}

type delayed struct {
	at      raft.Nanos
	message raft.Message
}

func (l *slowLink) send(m raft.Message, now raft.Nanos) {
	if l.isDown {
		return
	}
	l.freeAt = max(l.freeAt, now)
	if request, ok := m.(raft.AppendEntries); ok {
		for _, e := range request.Entries {
			l.freeAt += raft.Nanos(1000 * len(e.Data))
		}
	}
	l.pending = append(l.pending, delayed{l.freeAt + 40e6, m})
}

// step advances the cores by 10 ms.
func (l *slowLink) step(c *trio) {
	c.now += 10e6
	for i := range c.cores {
		c.cores[i].Clock(c.now)
	}
	for len(l.pending) > 0 && l.pending[0].at <= c.now {
		c.cores[l.to-1].Receive(c.cores[0].Leader(), l.pending[0].message)
		l.pending = l.pending[1:]
	}
	for i := range c.cores {
		r, id := &c.cores[i], raft.NodeID(i+1)
		if c.now%1e8 == 0 && id != l.to {
			r.Tick()
		}
		e := r.Effects()
		if e.Save != nil {
			r.Persisted(e.Save.Seq)
		}
		if n := len(e.Apply); n > 0 {
			r.Applied(e.Apply[n-1].Index)
		}
		for _, m := range e.Messages {
			if m.To == l.to {
				l.send(m.Message, c.now)
			} else {
				c.cores[m.To-1].Receive(id, m.Message)
			}
		}
	}
}

// recordCatchUp returns the recording of a leader whose follower catches up over a slow link. Its images show the
// congestion window at several stages.
func recordCatchUp(t *testing.T) []byte {
	c := new(trio)
	for i := range c.cores {
		config := raft.Config{
			ID: raft.NodeID(i + 1), Configuration: raft.NewConfiguration(1, 2, 3), ElectionTicks: 5, HeartbeatTicks: 1,
			Rand: rand.New(rand.NewPCG(uint64(i), 1)), InflightBytesMax: 256 << 10,
		}
		if err := c.cores[i].Init(config, raft.LogState{First: 1}); err != nil {
			t.Fatal(err)
		}
	}
	c.run(20, secret)
	link := &slowLink{to: c.cores[0].Leader()%3 + 1, isDown: true}
	for range 200 {
		c.leader().Propose(raft.Proposal{Data: make([]byte, 8<<10)})
		link.step(c)
	}
	link.isDown = false
	tape := startTape(c.leader(), Options{NoValues: true, PartBytes: 1})
	for i := range 150 {
		link.step(c)
		if i%25 == 24 {
			tape.startPart(c.leader())
		}
	}
	return finish(tape)
}

// TestReleasedCatchUp: a replay compares its state with each image, so it ends only if the recorded fields of the
// congestion window have kept their meaning. 0.6.0 sized that window by another rule.
func TestReleasedCatchUp(t *testing.T) {
	const name = "catch-up.rec"
	if released.Recording() != "" {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, name), recordCatchUp(t), 0o600); err != nil {
			t.Fatal(err)
		}
		released.RecordFolder(t, "catch-up", dir)
		return
	}
	for _, r := range released.Since(t, "0.6.0") {
		file, err := os.ReadFile(filepath.Join(r.Folder(t, "catch-up"), name))
		if err != nil {
			t.Fatal(err)
		}
		p, err := NewReplay(bytes.NewReader(file))
		used := map[string]bool{}
		for err == nil {
			if _, err = p.Next(); err == nil {
				addUsedWindowFields(used, p.core)
			}
		}
		if r.Name == "0.6.0" {
			_, diverged := errors.AsType[*DivergedError](err)
			if !diverged || !strings.Contains(err.Error(), "Another release recorded it") {
				t.Errorf("%s: %v", r.Name, err)
			}
			continue
		}
		if err != io.EOF {
			t.Errorf("%s: %v", r.Name, err)
		}
		for _, field := range strings.Fields("size base chunks baseMin round isDraining delayedRounds") {
			if !used[field] {
				t.Errorf("%s: flow.Window.%s is always zero", r.Name, field)
			}
		}
	}
}

// addUsedWindowFields adds the names of the fields that are not zero in the congestion window of a peer.
func addUsedWindowFields(used map[string]bool, core *raft.Raft) {
	for _, peer := range reflect.ValueOf(core).Elem().FieldByName("peers").Seq2() {
		window := peer.Elem().FieldByName("catchUp")
		if window.IsNil() {
			continue
		}
		for field, v := range window.Elem().Fields() {
			used[field.Name] = used[field.Name] || !v.IsZero()
		}
	}
}
