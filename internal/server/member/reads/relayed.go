package reads

import (
	"context"
	"sync/atomic"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/base/wakeup"
)

// Position bounds the state from which a response was made. Either field suffices, and the other may be zero.
type Position struct{ Index, Revision int64 }

// Position returns a bound on all that the local store has shown so far. The applied index would be too low: it
// advances only after a batch has become visible.
func (s *Barrier) Position() Position {
	revision, _ := s.Store.Revision()
	return Position{Index: int64(s.LeaseBacklog.CommitIndex()), Revision: revision}
}

// relayed is what this member's clients have seen through proxies. It serves serializable reads only from there on.
type relayed struct {
	index, revision atomic.Int64
	// unknown counts the responses without a position. covered is its value at the start of a linearizable read that
	// has succeeded here, so the local store is at least as new as that many of them.
	unknown, covered atomic.Int64
	uncovered        chan struct{} // wakes Run
}

// NoteRelayed must be called between receiving a proxy's response and passing it on. Otherwise a later serializable
// read could be older. The position is zero if it is unknown.
func (s *Barrier) NoteRelayed(p Position) {
	raise(&s.relayed.index, p.Index)
	raise(&s.relayed.revision, p.Revision)
	if p == (Position{}) {
		s.relayed.unknown.Add(1)
		select {
		case s.relayed.uncovered <- struct{}{}:
		default:
		}
	}
}

func raise(value *atomic.Int64, to int64) {
	for old := value.Load(); old < to && !value.CompareAndSwap(old, to); {
		old = value.Load()
	}
}

func (r *relayed) hasUncovered() bool { return r.covered.Load() < r.unknown.Load() }

func (r *relayed) position() Position { return Position{r.index.Load(), r.revision.Load()} }

// ServedRevision returns the latest revision that this member knows, from its store or from a proxy.
func (s *Barrier) ServedRevision() int64 {
	revision, _ := s.Store.Revision()
	return max(revision, s.relayed.revision.Load())
}

// IsBehindClients reports whether a proxy may have shown this member's clients newer state than the local one.
func (s *Barrier) IsBehindClients() bool {
	if p := s.relayed.position(); p != (Position{}) {
		applied, _ := s.Node.Read(context.Background(), balsa.Local)
		if !s.hasReached(p, applied) {
			return true
		}
	}
	return s.relayed.hasUncovered()
}

func (s *Barrier) hasReached(p Position, applied balsa.Index) bool {
	revision, _ := s.Store.Revision()
	//mutant:replace revision s.ServedRevision() relayed-revision-taken-for-applied
	return int64(applied) >= p.Index && revision >= p.Revision
}

// awaitRelayed waits until the local store is as new as the responses that have been passed on so far. That needs no
// quorum if their positions are known.
func (s *Barrier) awaitRelayed(ctx context.Context) error {
	if s.relayed.hasUncovered() {
		return s.ReadLatest(ctx)
	}
	p := s.relayed.position()
	applied, err := s.Node.Read(ctx, balsa.MinIndex(balsa.Index(p.Index)))
	for err == nil && !s.hasReached(p, applied) {
		applied, err = s.Node.Read(ctx, balsa.MinIndex(applied+1))
	}
	return err
}

// ReadLatest waits until the local store is as new as anything that any member has served.
func (s *Barrier) ReadLatest(ctx context.Context) error {
	//mutant:later read-covers-a-later-response
	unknown := s.relayed.unknown.Load()
	_, err := s.Node.Read(ctx, balsa.Linearizable)
	if err == nil {
		raise(&s.relayed.covered, unknown)
	}
	return err
}

// Run follows responses without a position with a linearizable read, until ctx ends. If that were left to the
// next serializable read, the quorum could be lost by then.
func (s *Barrier) Run(ctx context.Context) {
	for {
		select {
		case <-s.relayed.uncovered:
		case <-ctx.Done():
			return
		}
		for s.ReadLatest(ctx) != nil && wakeup.Sleep(ctx, s.HeartbeatInterval) {
		}
	}
}
