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
	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/fault"
	"github.com/balsa-raft/balsa/internal/sim/plan"
	"github.com/balsa-raft/balsa/internal/sim/record"
	"github.com/balsa-raft/balsa/internal/sim/whole"
	"github.com/balsa-raft/balsa/raft"
)

// trial is one run with an application's state machines. It implements cluster.Embedder.
//
// It has a reference state machine, which applies all commands one by one in log order, and is never restarted or
// restored. The members' state machines must give the same replies as the reference, or as the model if there is one.
type trial[C, R any] struct {
	*Machine[C, R]
	w     *cluster.World
	codec balsa.Codec[C]
	t     *testing.T
	since time.Time // the run's start on the simulator's clock; zero if state machines see the real clock

	cluster *Cluster[C, R] // the companion's view; nil without a companion

	reference *visitor[C, R]
	model     func(balsa.Entry[C, R]) R
	applied   map[raft.Index]*appliedEntry[R]
	empty     any // State of a state machine that has applied nothing

	order  []raft.Index // the indexes of the applied entries
	opened []balsa.StateMachine[C, R]
	torn   map[balsa.StateMachine[C, R]]bool // state machines that crashed in the middle of a call

	diskCalls uint64 // the number of calls so far in which a state machine's disk could fail
}

// appliedEntry records an applied command and its expected results.
type appliedEntry[R any] struct {
	digest   balsa.Digest
	term     raft.Term
	command  string // formatted for messages
	reply    R
	state    any    // the reference's state after the command
	snapshot []byte // a snapshot taken after the command, if SameBytes is set
	data     []byte
}

// run runs one cluster.
func (m *Machine[C, R]) run(t *testing.T, o Options) (*record.Report, error) {
	r, _, err := whole.Attempt(o, plan.Attempt{}, m.trial(t))
	return r, err
}

func (m *Machine[C, R]) trial(t *testing.T) *trial[C, R] {
	return &trial[C, R]{Machine: m, t: t}
}

// Around implements cluster.Embedder. It gives the state machines the simulator's clock.
func (t *trial[C, R]) Around(run func() (*record.Report, error)) (r *record.Report, err error) {
	if t.RealTime || t.Disk != nil {
		return run()
	}
	defer func() {
		// State machines that crashed in the middle of a call could not be closed, and leak goroutines. That is not a
		// failure.
		if leak := recover(); leak != nil && r == nil {
			panic(leak)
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
	t.applied, t.torn = make(map[raft.Index]*appliedEntry[R]), make(map[balsa.StateMachine[C, R]]bool)
	t.reference = &visitor[C, R]{trial: t, name: "the state machine that applies all commands one by one"}
	if t.Disk != nil {
		t.reference.disk = &embeddedDisk[C, R]{Disk: t.Disk()}
	}
	t.reference.Open()
	t.codec, _ = balsa.CodecsFor(t.reference.machine)
	if t.Model != nil {
		t.reference.call("Model", func() error { t.model = t.Model(); return nil })
	}
	t.empty = t.reference.state()
	t.adjust(&w.Knobs)
	t.startCompanion()
}

// adjust makes the faults that affect state machines more likely, and raises limits to fit commands and snapshots that
// are larger than the registers'.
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
		t.addDiskFaults(k)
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

// addDiskFaults makes the state machines' disks fill up and become corrupt more often. It uses its own random stream.
func (t *trial[C, R]) addDiskFaults(k *plan.Knobs) {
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
			// The run was aborted. Close may block on a snapshot that will never be written.
			go c.Close()
		default:
			c.Close() // the state machine's own tests check this error
		}
	}
}

// expected returns the expected results of an entry. The reference applies the entry when the first member does.
func (t *trial[C, R]) expected(e *host.Entry) *appliedEntry[R] {
	if x := t.applied[e.Index]; x != nil {
		return x
	}
	x := &appliedEntry[R]{term: e.Term, data: bytes.Clone(e.Command)}
	t.applied[e.Index] = x
	t.order = append(t.order, e.Index)
	own := []host.Entry{{Index: e.Index, Term: e.Term, Command: bytes.Clone(e.Command)}}
	if c, err := t.codec.Decode(bytes.Clone(e.Command)); err == nil {
		x.command = show(c)
	}
	replies, err := t.reference.applyBatch(own)
	if err != nil {
		return x
	}
	x.reply, x.digest, x.state = replies[0], own[0].Digest, t.reference.state()
	if t.model == nil {
		return x
	}
	c, err := t.codec.Decode(bytes.Clone(e.Command))
	if err != nil {
		return x // the reference has already reported this
	}
	t.reference.call("Model", func() error {
		want := t.model(balsa.NewEntry[C, R](e.Index, e.Term, c, nil))
		if !t.equal(x.reply, want) {
			t.w.Fail("Model", "%s replies to entry %d, %s, with %s, and the model with %s",
				t.reference.name, e.Index, x.command, show(x.reply), show(want))
		}
		x.reply = want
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
