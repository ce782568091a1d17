package discovery

import (
	"errors"
	"log/slog"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/raft"
)

// world is a host with one peer, host 2.
type world struct {
	Tracker
	now       time.Duration
	removedAt raft.Index
	listed    func(raft.GroupID) bool // on the peer
	learnerAt raft.Index
	down      bool
	queries   int
	recorded  []raft.GroupID
}

func newWorld(listed ...raft.GroupID) *world {
	w := &world{listed: func(g raft.GroupID) bool { return slices.Contains(listed, g) }}
	w.Init(math.MaxUint64, w, slog.New(slog.DiscardHandler))
	return w
}

func (w *world) Stored() []raft.GroupID            { return nil }
func (w *world) IsClaimed(raft.GroupID) bool       { return false }
func (w *world) RemovedAt(raft.GroupID) raft.Index { return w.removedAt }
func (w *world) HasReplaced() bool                 { return false }

func (w *world) round() Round {
	return Round{
		Now: w.now, Timeout: time.Second, Hosts: []raft.NodeID{2},
		IsConnected: func(raft.NodeID) bool { return !w.down },
		Record:      func(g raft.GroupID) error { w.recorded = append(w.recorded, g); return nil },
		NextGroup: func(_ raft.NodeID, after raft.GroupID) (Listing, error) {
			if w.queries++; w.down {
				return Listing{}, errors.New("down")
			}
			if !w.listed(after + 1) {
				return Listing{}, nil
			}
			return Listing{after + 1, w.learnerAt}, nil
		},
	}
}

// run steps the tracker once per second, and returns what it announces.
func (w *world) run(seconds int) (announced []raft.GroupID) {
	for range seconds {
		w.now += time.Second
		groups, _ := w.Step(w.round())
		announced = append(announced, groups...)
	}
	return announced
}

func TestWhatIsAnnounced(t *testing.T) {
	for name, c := range map[string]struct {
		change    func(*world)
		announced bool
	}{
		"listed":                    {func(*world) {}, true},
		"not listed":                {func(w *world) { w.listed = func(raft.GroupID) bool { return false } }, false},
		"started, and closed":       {func(w *world) { w.Started(1) }, false},
		"another group with its ID": {func(w *world) { w.Started(1<<48 | 1) }, false},
		"removed without entries":   {func(w *world) { w.Removed(1) }, false},
		"removed as a voter":        {func(w *world) { w.removedAt = 5 }, false},
		"removed as a learner":      {func(w *world) { w.removedAt, w.learnerAt = 5, 5 }, false},
		"removed, and added again":  {func(w *world) { w.removedAt, w.learnerAt = 5, 6; w.Removed(1) }, true},
		"another one was removed":   {func(w *world) { w.Started(1<<48 | 1); w.Removed(1<<48 | 1) }, true},
	} {
		w := newWorld(1)
		c.change(w)
		w.Heard(2, 1)
		if early := w.run(graceTimeouts); len(early) > 0 || w.queries > 0 {
			t.Errorf("%s: announced %v after %d queries in the grace period", name, early, w.queries)
		}
		if got := w.run(30); len(got) > 1 || (len(got) == 1) != c.announced || len(w.recorded) > 0 {
			t.Errorf("%s: announced %v, and recorded %v", name, got, w.recorded)
		}
	}
}

// TestSweepContinues: a host that was down during the sweep is asked later, and its groups are recorded too.
func TestSweepContinues(t *testing.T) {
	w := newWorld(1, 2)
	w.down = true
	if err := w.Sweep(w.round()); err != nil {
		t.Fatal(err)
	}
	w.run(30)
	w.down = false
	want := []raft.GroupID{1, 2}
	if got := w.run(recheckTimeouts + 1); !slices.Equal(got, want) || !slices.Equal(w.recorded, want) {
		t.Errorf("announced %v, and recorded %v", got, w.recorded)
	}
	w.down = true
	if w.run(30); !slices.Equal(w.NotStarted(), want) {
		t.Errorf("while the peer is down, the groups that are not started are %v", w.NotStarted())
	}
}

// TestBounds: messages for any number of groups take bounded memory and bounded queries, and no group starves.
func TestBounds(t *testing.T) {
	w := newWorld()
	w.listed = func(raft.GroupID) bool { return true }
	for group := range raft.GroupID(candidatesMax + 10) {
		w.Heard(2, group+1)
	}
	if w.run(graceTimeouts + 1); len(w.pending) != candidatesMax || w.queries != checksMax {
		t.Errorf("%d candidates, and %d queries", len(w.pending), w.queries)
	}
	const steps = 2 * recheckTimeouts // the first groups are due again meanwhile
	if got := w.run(steps); len(got) != steps*checksMax {
		t.Errorf("%d groups are announced", len(got))
	}
}
