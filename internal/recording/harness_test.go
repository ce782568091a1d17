package recording

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"testing"

	"github.com/balsa-raft/balsa/raft"
)

const secret = "a secret of a client"

var errOver = errors.New("the test is over")

// trio is a cluster of three cores with perfect disks. The simulator's TestRecordings covers all other faults.
type trio struct {
	cores [3]Core
	cut   raft.NodeID // the partitioned member, whose messages are dropped
	now   raft.Nanos
}

func newTrio(t testing.TB) *trio {
	c := new(trio)
	for i := range c.cores {
		config := raft.Config{
			ID: raft.NodeID(i + 1), Configuration: raft.NewConfiguration(1, 2, 3), ElectionTicks: 5, HeartbeatTicks: 1,
			Rand: rand.New(rand.NewPCG(uint64(i), 1)), CacheBytesMax: 64 << 10,
		}
		if err := c.cores[i].Init(config, raft.LogState{First: 1}); err != nil {
			t.Fatal(err)
		}
	}
	c.run(20, secret)
	return c
}

func (c *trio) leader() *Core { return &c.cores[c.cores[0].Leader()-1] }

// run advances by ticks ticks, and proposes command on every core in each.
func (c *trio) run(ticks int, command string) {
	for range ticks {
		c.now += 1e8
		for i := range c.cores {
			r, id := &c.cores[i], raft.NodeID(i+1)
			r.Clock(c.now)
			r.Tick()
			r.Propose(raft.Proposal{Data: []byte(command)})
			e := r.Effects()
			if e.Save != nil {
				r.Persisted(e.Save.Seq)
			}
			if n := len(e.Apply); n > 0 {
				r.Applied(e.Apply[n-1].Index)
			}
			for _, m := range e.Messages {
				if id != c.cut && m.To != c.cut {
					c.cores[m.To-1].Receive(id, m.Message)
				}
			}
		}
	}
}

func startTape(c *Core, o Options) *Tape {
	t := NewTape(o)
	c.Record(t)
	return t
}

func finish(t *Tape) []byte {
	var b bytes.Buffer
	t.End(errOver)
	t.Copy(context.Background(), &b)
	return b.Bytes()
}

// recordDeposedLeader returns the recording of a leader that is partitioned, and rejoins as a follower.
func recordDeposedLeader(t testing.TB, o Options) []byte {
	c := newTrio(t)
	tape := startTape(c.leader(), o)
	c.run(3, secret)
	c.cut = c.cores[0].Leader()
	c.run(20, secret)
	c.cut = 0
	c.run(5, secret)
	return finish(tape)
}

func replay(b []byte) (steps []Step, err error) {
	p, err := NewReplay(bytes.NewReader(b))
	for err == nil {
		var s Step
		if s, err = p.Next(); err == nil {
			steps = append(steps, s)
		}
	}
	if err == io.EOF {
		return steps, nil
	}
	return steps, err
}

func mustReplay(t *testing.T, b []byte) []Step {
	t.Helper()
	steps, err := replay(b)
	if err != nil {
		t.Fatal(err)
	}
	return steps
}
