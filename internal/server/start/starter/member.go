package starter

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/base/wakeup"
	"github.com/balsa-raft/balsa/internal/lifecycle/survey"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/internal/server/instance"
)

// Member is a server that runs as a member of its cluster.
type Member struct {
	*instance.Server
	start *starter

	stop    context.CancelFunc // cancels the goroutines of watched
	watched sync.WaitGroup
	removed chan struct{} // closed when the other members report that this one was removed
}

// newWatchedMember returns a member that asks its peers about what its node cannot find out.
func newWatchedMember(s *starter) *Member {
	ctx, stop := context.WithCancel(context.Background())
	m := &Member{Server: s.running, start: s, stop: stop, removed: make(chan struct{})}
	m.watched.Go(func() {
		if m.awaitRemoval(ctx) {
			close(m.removed)
		}
	})
	if s.AutoReplace {
		check := newReplaceCheck(m)
		m.ReportAutoReplace(check.report)
		m.watched.Go(func() { check.run(ctx) })
	}
	if s.Replica {
		m.watched.Go(func() { m.warnWhileLeftBehind(ctx) })
	}
	return m
}

// Wait blocks until ctx is done, and then returns nil, or until the member stops by itself. In that case the error says
// what an operator can do. In both cases the member must still be closed.
func (m *Member) Wait(ctx context.Context) error {
	select {
	case <-m.removed:
		return m.start.explain(m.start.removed(), m.Others())
	case <-ctx.Done():
		return nil
	case <-m.Done():
	}
	if errors.Is(m.Err(), balsa.ErrRemoved) {
		return m.start.explain(m.start.removed(), m.Others())
	}
	return m.start.explain(fmt.Errorf("this member has stopped: %w", m.Err()), m.Others())
}

// Close stops the member: see instance.Server.Close.
func (m *Member) Close() error {
	m.stop()
	m.watched.Wait()
	return m.Server.Close()
}

// removalInterval is how often a server asks the others whether it was removed. It asks only if it has no leader and is
// not in its own copy of the membership.
const removalInterval = time.Second

// awaitRemoval returns true when this server finds that it was removed, and false when ctx is done.
//
// A running member that learns of its removal stops by itself. But if it was stopped before that and is restarted, no
// member contacts it, and it does not know whether the last configuration in its log was committed. So it has to ask.
func (m *Member) awaitRemoval(ctx context.Context) bool {
	for silent := 0; ; {
		if !wakeup.Wait(ctx, removalInterval) {
			return false
		}
		st := m.Status()
		isSelf := func(o node.Member) bool { return o.ID == st.ID }
		if silent++; st.Leader != 0 || slices.ContainsFunc(st.Members, isSelf) {
			silent = 0
		}
		if silent > 1 && m.majoritySaysRemoved(ctx, st) {
			return true
		}
	}
}

// majoritySaysRemoved reports whether a majority of the known members report that this server is not a member.
func (m *Member) majoritySaysRemoved(ctx context.Context, st node.Status) bool {
	peers := m.start.others()
	if len(st.Members) > 0 {
		peers = nil
		for _, o := range st.Members {
			peers = append(peers, o.Address)
		}
	}
	removed := 0
	own := survey.Own{Record: lineage.Record{Cluster: st.Cluster, Member: st.ID}}
	for _, r := range m.start.survey(ctx, survey.Config{}, own, peers).Replies {
		if r.HasLog() && r.Cluster == st.Cluster && r.FindID(st.ID).Member == 0 {
			removed++
		}
	}
	return removed > len(peers)/2
}
