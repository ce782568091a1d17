package archives

import (
	"bytes"
	"context"
	"slices"
	"time"

	"github.com/balsa-raft/balsa/internal/archive"
	"github.com/balsa-raft/balsa/internal/base/must"
	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/sim/check"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/storage/wal"
	"github.com/balsa-raft/balsa/raft"
)

// revisionAfter returns the revision of a register with this last command. It is never 0, which would mean no revision.
func revisionAfter(command raft.Index) int64 { return int64(command) + 1 }

// replica is a register with sessions, outside of the cluster.
type replica struct {
	*host.ArchiveSink
	register *cluster.Register
}

func newReplica() replica {
	r := cluster.DetachedRegister()
	return replica{host.NewArchiveSink(r, func() int64 { return revisionAfter(r.Applied) }, nil), r}
}

// state is a serialized replica.
type state struct{ sessions, register []byte }

func (r replica) state() state {
	var b bytes.Buffer
	must.Be(r.WriteState(&b) == nil, "a register can be written")
	sessions, err := host.ReadSessionTable(&b)
	must.Be(err == nil, "its sessions can be read: %v", err)
	return state{sessions, b.Bytes()}
}

// truth is the ground truth: it applies the committed log from its start, as the members wrote it to their WALs.
type truth struct {
	checker *check.Checker
	saved   map[entryID]savedEntry
	replica replica
	states  []state // from index 1 on
}

type entryID struct {
	index raft.Index
	term  raft.Term
}

type savedEntry struct {
	raft.Entry
	at time.Duration // of the first save
}

func newTruth(w *cluster.World) truth {
	return truth{checker: check.CheckerOf(w), saved: map[entryID]savedEntry{}, replica: newReplica()}
}

// Saving records what a member writes to its WAL.
func Saving(m *cluster.Member, batch []wal.Save) {
	if !m.W.Knobs.Archive {
		return
	}
	r := runs.Of(m.W)
	for _, s := range batch {
		if s.Reset {
			r.resets = append(r.resets, reset{r.store.logged, max(s.First, 1) - 1})
		}
		for _, e := range s.Entries {
			if id := (entryID{e.Index, e.Term}); r.truth.saved[id].Index == 0 {
				e.Data = slices.Clone(e.Data)
				r.truth.saved[id] = savedEntry{e, m.W.Now}
			}
		}
	}
}

func (t *truth) entry(i raft.Index) savedEntry {
	return t.saved[entryID{i, t.checker.CommittedEntry(i).Term}]
}

func (t *truth) stateAt(i raft.Index) state {
	for next := raft.Index(len(t.states) + 1); next <= i; next++ {
		_, err := t.replica.Apply([]raft.Entry{t.entry(next).Entry})
		must.Be(err == nil, "a committed entry can be applied: %v", err)
		t.states = append(t.states, t.replica.state())
	}
	return t.states[i-1]
}

// restore returns the index that it has restored. It fails the run if the restore succeeds with a wrong result.
func (r *run) restore(ctx context.Context, from *archive.Archive, t archive.Target) (raft.Index, error) {
	into := newReplica()
	done, err := from.Replay(ctx, t, into)
	if err != nil {
		return 0, err
	}
	if problem := r.compare(t, done.Last, into); problem != "" {
		r.w.Fail("Archive", "a restore of %+v ends at entry %d, and %s", t, done.Last.Index, problem)
	}
	return done.Last.Index, nil
}

func (r *run) compare(t archive.Target, at archive.Point, got replica) (problem string) {
	c := r.truth.checker
	if at.Index > c.CommittedTo() || c.CommittedEntry(at.Index).Term != at.Term {
		return "that is not committed"
	}
	command, hash := c.StateAt(at.Index)
	switch have, want := got.state(), r.truth.stateAt(at.Index); {
	case t.Index != 0 && t.Index != at.Index, t.Revision != 0 && t.Revision != revisionAfter(command):
		return "that is not the target"
	case !t.Time.IsZero() && wallTime(r.truth.entry(at.Index).at-r.clockJump).After(t.Time):
		return "that was written later"
	case got.register.State != hash || !bytes.Equal(have.register, want.register):
		return "has the wrong state"
	case !c.SameSessions(have.sessions, want.sessions) || !c.MatchesSnapshots(at.Index, have.sessions):
		return "has the wrong sessions"
	}
	return ""
}
