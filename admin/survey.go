package admin

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/base/wakeup"
	"github.com/balsa-raft/balsa/internal/diagnosis"
	"github.com/balsa-raft/balsa/internal/node"
)

// survey collects the reports of a group's members, this one's first. It needs no quorum.
func (m *member) survey(ctx context.Context, id balsa.GroupID, g node.Group) response {
	select {
	case m.surveys <- struct{}{}:
		defer func() { <-m.surveys }()
	case <-ctx.Done():
		return response{Failure: fail(http.StatusServiceUnavailable, "too many surveys are in progress: try again")}
	}
	ids := []balsa.NodeID{m.id}
	if m.first().Err() == nil { // a process that has stopped reaches no peer, which would pass for their failure
		others := slices.DeleteFunc(idsOf(g.Status().Members), func(other balsa.NodeID) bool { return other == m.id })
		ids = append(ids, others...)
	}
	q := request{Kind: askReport, Group: id}
	all := m.observeAll(ctx, ids, q)
	m.findLagging(ctx, all, q)
	s := diagnosis.NewSurvey(all)
	s.Application = true
	return response{Survey: s}
}

// findLagging asks the members again that have not applied what another has committed. Under load that is true of all
// at any moment, so a member lags only if it still has not after diagnosis.LagMin.
func (m *member) findLagging(ctx context.Context, all []diagnosis.Observation, q request) {
	for _, o := range all {
		if o.Report != nil {
			q.Applied = max(q.Applied, o.Report.Commit)
		}
	}
	var asked sync.WaitGroup
	for i, o := range all {
		if o.Report == nil || o.Report.Leader == 0 || o.Report.Applied >= q.Applied {
			continue
		}
		asked.Go(func() {
			all[i] = m.observe(ctx, balsa.NodeID(o.ID), q)
			if r := all[i].Report; r != nil {
				r.Settled = q.Applied
			}
		})
	}
	asked.Wait()
}

// lagPollInterval is how often awaitApplied looks at the member.
const lagPollInterval = 10 * time.Millisecond

func awaitApplied(ctx context.Context, g node.Group, index uint64) {
	ctx, cancel := context.WithTimeout(ctx, diagnosis.LagMin)
	defer cancel()
	for uint64(g.Status().AppliedIndex) < index {
		if !wakeup.Sleep(ctx, lagPollInterval) {
			return
		}
	}
}

func (m *member) observeAll(ctx context.Context, ids []balsa.NodeID, q request) []diagnosis.Observation {
	all := make([]diagnosis.Observation, len(ids))
	var asked sync.WaitGroup
	for i, id := range ids {
		asked.Go(func() { all[i] = m.observe(ctx, id, q) })
	}
	asked.Wait()
	return all
}

func (m *member) observe(ctx context.Context, id balsa.NodeID, q request) diagnosis.Observation {
	var a response
	var err error
	sent := diagnosis.Now()
	if id == m.id {
		a = m.serve(ctx, q)
	} else {
		a, err = m.ask(ctx, id, q)
	}
	o := diagnosis.Observation{ID: diagnosis.ID(id)}
	switch {
	case errors.Is(err, errNoHandler) && q.Group == 0: // its process runs, but a Host need not run the group
		o.Report = &diagnosis.Report{ID: o.ID, Partial: true, Errors: []string{err.Error()}}
	case errors.Is(err, context.DeadlineExceeded):
		o.Error = "no response within " + q.timeout().String()
	case err != nil:
		o.Error = publicText(err.Error())
	case a.Failure != nil:
		o.Error = a.Failure.Text
	case a.Report == nil || a.Report.ID != o.ID:
		o.Error = "it has sent no report of its own"
	default:
		return diagnosis.Observe(a.Report, sent, diagnosis.Now())
	}
	return o
}
