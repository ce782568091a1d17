// Package newhistory starts the history of a cluster that was restored, recovered or forced: it logs the command that
// raises the revision above all that clients may have seen. ADR 48 has the design.
package newhistory

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/balsa-raft/balsa/internal/base/manual"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/member/newhistory/revclock"
	"github.com/balsa-raft/balsa/internal/store/kv"
	"github.com/balsa-raft/balsa/vfs"
)

// Node is what the package needs of the Raft node.
type Node interface {
	Propose(ctx context.Context, command kv.Command) (node.Result[kv.Response], error)
}

// Store is what the package needs of the local store.
type Store interface {
	Revision() (current, compacted int64)
	History() kv.History
}

// Config has the dependencies.
type Config struct {
	Logger  *slog.Logger
	Cluster uint64
	// Forced is what --force-new-cluster has left in Dir. A restore records its request in the store instead.
	Forced datadir.Forced
	FS     vfs.FS
	Dir    string

	Node  Node
	Store Store
}

// Starter starts a new history if one is due. It is safe for concurrent use. With a nil Starter, none is due.
type Starter struct{ Config }

// New returns a Starter.
func New(c Config) *Starter { return &Starter{Config: c} }

// IsDue reports whether the local store still has the old history, so that clients must not see it. It never waits.
func (s *Starter) IsDue() bool {
	if s == nil {
		return false
	}
	history := s.Store.History()
	//mutant:false 2 force-continues-the-old-history
	return history.IsDue() || s.Forced.Into(s.Cluster) && history.Cluster != s.Cluster
}

// Start logs the start of the new history, if one is due, and marks the directory as the original. It needs a
// linearizable read first: a member that has not caught up may lack writes, or the request for a new history.
func (s *Starter) Start(ctx context.Context) error {
	if s == nil {
		return nil
	}
	if s.IsDue() {
		if err := s.propose(ctx); err != nil {
			return err
		}
	}
	s.MarkOriginal()
	if s.Forced == (datadir.Forced{}) {
		return nil
	}
	// With the file, the next force would take the log for incomplete, and end the leases.
	return datadir.RemoveForced(s.FS, s.Dir)
}

// MarkOriginal lets a later recovery tell this directory from a copy of it.
func (s *Starter) MarkOriginal() {
	if datadir.ProvenanceOf(s.FS, s.Dir) == datadir.IsOriginal {
		return
	}
	if err := datadir.MarkOriginal(s.FS, s.Dir); err != nil {
		s.Logger.Warn("failed to mark the data directory as the original; a recovery from it would end all leases",
			"error", err)
	}
}

func (s *Starter) propose(ctx context.Context) error {
	floor, _ := s.Store.Revision()
	source := floor
	if history := s.Store.History(); history.IsDue() {
		source = history.DueFrom
	}
	first, isSure := revclock.First(time.Now(), source, floor)
	request := &kv.NewHistoryRequest{Cluster: s.Cluster, Revision: first}
	//mutant:false 2 force-keeps-the-leases
	if s.Forced.Into(s.Cluster) && !s.Forced.HasEveryWrite {
		request.EndLeases = true
	}
	result, err := s.Node.Propose(ctx, kv.Command{NewHistory: request})
	if err := errors.Join(err, result.Value.Err); err != nil {
		return err
	}
	revision, _ := s.Store.Revision() // another member's request may have come first
	s.Logger.Info("started a new history", "old-revision", source, "revision", revision)
	if !isSure {
		s.Logger.Warn("the clock is wrong or behind the new revision, so a later restore may reuse revisions",
			"advice", "check this host's clock, and see "+
				manual.URL("docs/operate/restore.md#revisions-after-a-restore"))
	}
	return nil
}
