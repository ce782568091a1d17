package sim

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/host"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/sim/internal/cluster"
	"github.com/balsa-raft/balsa/sim/internal/fault"
	"github.com/balsa-raft/balsa/sim/plan"
	"github.com/balsa-raft/balsa/sim/record"
)

// trial is one run with an embedder's state machines. It implements cluster.Embedder.
//
// It has a state machine of its own, the judge, which applies all commands one by one in the order of the log, and is
// never restarted or restored. The members' state machines must reply as the judge does, or as the model does if there
// is one.
type trial[C, R any] struct {
	*Machine[C, R]
	w     *cluster.World
	codec balsa.Codec[C]
	t     *testing.T
	since time.Time // when the run started, by the simulator's clock; zero: state machines see the computer's

	cluster *Cluster[C, R] // as companions see it; nil: there are none

	judge    *visitor[C, R]
	model    func(balsa.Entry[C, R]) R
	executed map[raft.Index]*executed[R]
	empty    any // State of a state machine that has applied nothing

	order  []raft.Index // the entries that were applied
	opened []balsa.StateMachine[C, R]
	torn   map[balsa.StateMachine[C, R]]bool // state machines that died in the middle of a call

	diskCalls uint64 // so far, in which a state machine's disk could fail
}

// executed is what is known of a command.
type executed[R any] struct {
	digest  balsa.Digest
	term    raft.Term
	command string // as a text for people
	answer  R
	state   any    // of the judge, after the command
	written []byte // the bytes of a snapshot taken after it, if all must be the same
	data    []byte
}

// run runs one cluster.
func (m *Machine[C, R]) run(t *testing.T, o Options) (*Report, error) {
	r, _, err := run(o, plan.Attempt{}, m.trial(t))
	return r, err
}

func (m *Machine[C, R]) trial(t *testing.T) *trial[C, R] {
	return &trial[C, R]{Machine: m, t: t}
}

// Around implements cluster.Embedder. It gives the state machines the simulator's clock.
func (t *trial[C, R]) Around(run func() (*Report, error)) (r *Report, err error) {
	if t.RealTime || t.Disk != nil {
		return run()
	}
	defer func() {
		// Machines that died in the middle of a call could not be closed, and leave goroutines. That is no
		// failure.
		if left := recover(); left != nil && r == nil {
			panic(left)
		}
	}()
	synctest.Test(t.t, func(*testing.T) {
		t.since = time.Now()
		r, err = run()
	})
	return r, err
}

// Begin implements cluster.Embedder.
func (t *trial[C, R]) Begin(w *cluster.World) {
	t.w, t.model, t.order, t.opened, t.diskCalls = w, nil, nil, nil, 0
	t.executed, t.torn = make(map[raft.Index]*executed[R]), make(map[balsa.StateMachine[C, R]]bool)
	t.judge = &visitor[C, R]{trial: t, name: "the state machine that applies all commands one by one"}
	if t.Disk != nil {
		t.judge.disk = &embeddedDisk[C, R]{Disk: t.Disk()}
	}
	t.judge.Open()
	t.codec, _ = balsa.CodecsFor(t.judge.machine)
	if t.Model != nil {
		t.judge.call("Model", func() error { t.model = t.Model(); return nil })
	}
	t.empty = t.judge.state()
	t.adjust(&w.Knobs)
	t.beside()
}

// adjust has more happen that concerns state machines, and makes room for commands and snapshots that are larger than
// registers.
func (t *trial[C, R]) adjust(k *plan.Knobs) {
	o := t.w.Options
	if o.Duration == 0 {
		k.Duration /= 2
	}
	if o.Faults == 0 && k.Drawn != FaultNone && t.w.Chance(700) {
		k.Add(o, FaultPower|FaultKill|FaultSlowMachine|FaultSlowDisk)
		k.FaultEvery = min(k.FaultEvery, 2*time.Second)
	}
	if t.Disk != nil && o.Faults == 0 && k.Drawn != FaultNone {
		t.harmDisks(k)
	}
	size := 0
	for range 20 {
		size += len(t.DrawCommand(rand.New(rand.NewPCG(t.w.Options.Seed, uint64(size)))))
	}
	if k.Compaction.ChunkBytes > 0 {
		k.Compaction.ChunkBytes = max(k.Compaction.ChunkBytes, size/2)
	}
	if k.Compaction.BytesPerSecond > 0 {
		k.Compaction.BytesPerSecond = max(k.Compaction.BytesPerSecond, int64(2*size))
	}
}

// harmDisks has the state machines' disks fill up and become corrupt more often. It draws from a source of its own.
func (t *trial[C, R]) harmDisks(k *plan.Knobs) {
	t.w.With(t.w.Stream(plan.OfEmbeddedDisks, 0, 0), func() {
		more := t.DiskFaults()
		for _, one := range []Faults{FaultFull, FaultRot} {
			if t.w.Chance(300) {
				more &^= one
			}
		}
		k.Add(t.w.Options, more)
	})
}

// DrawCommand implements cluster.Embedder.
func (t *trial[C, R]) DrawCommand(r *rand.Rand) []byte {
	c := t.Command(r)
	b, err := t.codec.Append(nil, c)
	if err != nil {
		t.w.Fail("Command", "%s cannot be encoded: %v", show(c), err)
	}
	return b
}

// Open implements cluster.Embedder.
func (t *trial[C, R]) Open(m *cluster.Member) cluster.Embedded {
	v := &visitor[C, R]{
		trial: t, m: m, name: record.Mention(fmt.Sprintf("n%d", m.ID)),
		origin: "has applied all commands since it started",
	}
	if t.Disk != nil {
		v.disk = t.diskFor(m)
		fault.StartsEmbedded(t.w, m)
	}
	v.Open()
	return v
}

// End implements cluster.Embedder.
func (t *trial[C, R]) End() {
	for _, m := range t.opened {
		c, ok := m.(io.Closer)
		switch {
		case !ok || t.torn[m]:
		case t.Disk != nil && t.w.Failure != nil:
			// The run was broken off. The state machine may wait for the end of a snapshot, which nobody writes any
			// more.
			go c.Close()
		default:
			c.Close() // its error is a matter for the state machine's own tests
		}
	}
}

// judged returns the expected reply to the command of an entry. When the first member applies the entry, the judge
// does, too.
func (t *trial[C, R]) judged(e *host.Entry) *executed[R] {
	if x := t.executed[e.Index]; x != nil {
		return x
	}
	x := &executed[R]{term: e.Term, data: bytes.Clone(e.Command)}
	t.executed[e.Index] = x
	t.order = append(t.order, e.Index)
	own := []host.Entry{{Index: e.Index, Term: e.Term, Command: bytes.Clone(e.Command)}}
	if c, err := t.codec.Decode(bytes.Clone(e.Command)); err == nil {
		x.command = show(c)
	}
	answers, err := t.judge.answers(own)
	if err != nil {
		return x
	}
	x.answer, x.digest, x.state = answers[0], own[0].Digest, t.judge.state()
	if t.model == nil {
		return x
	}
	c, err := t.codec.Decode(bytes.Clone(e.Command))
	if err != nil {
		return x // the judge has said so
	}
	t.judge.call("Model", func() error {
		want := t.model(balsa.NewEntry[C, R](e.Index, e.Term, c, nil))
		if !t.equal(x.answer, want) {
			t.w.Fail("Model", "%s replies to entry %d, %s, with %s, and the model with %s",
				t.judge.name, e.Index, x.command, show(x.answer), show(want))
		}
		x.answer = want
		return nil
	})
	return x
}

func (t *trial[C, R]) equal(a, b R) bool {
	if t.Equal != nil {
		return t.Equal(a, b)
	}
	return reflect.DeepEqual(a, b)
}
