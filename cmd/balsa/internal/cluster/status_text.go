package cluster

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/balsa-raft/balsa/internal/base/wakeup"
	"github.com/balsa-raft/balsa/internal/diagnosis"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// A member is lagging if, after lagPolls more polls lagPause apart, it still has not applied what was committed before
// the first one.
const (
	lagPolls = 5
	lagPause = 100 * time.Millisecond
)

// findLagging sets the lag of each member. Under load every member has unapplied entries at any moment, so those that
// are behind are polled again.
func findLagging(ctx context.Context, c *client.Client, all []*memberStatus) {
	var committed uint64
	for _, m := range all {
		committed = max(committed, m.Status.GetRaftIndex())
	}
	lagging := slices.DeleteFunc(slices.Clone(all), func(m *memberStatus) bool { return m.Status == nil })
	for poll := 0; ; poll++ {
		lagging = slices.DeleteFunc(lagging, func(m *memberStatus) bool {
			m.lag = committed - min(committed, m.Status.GetRaftAppliedIndex())
			return m.lag == 0
		})
		if len(lagging) == 0 || poll == lagPolls {
			return
		}
		if !wakeup.Sleep(ctx, lagPause) {
			return
		}
		for _, m := range lagging {
			again := &memberStatus{at: m.at}
			if fetchStatus(ctx, c, again); again.Status == nil {
				return
			}
			m.Status = again.Status
		}
	}
}

// title returns the member's display name.
func (m *memberStatus) title() string {
	if m.member != nil && m.Name == "" {
		return fmt.Sprintf("%x", m.member.ID)
	}
	return cmp.Or(m.Name, m.Endpoint)
}

// state returns the STATE column.
func (m *memberStatus) state(all []*memberStatus) string {
	switch {
	case m.unstarted:
		return "joining"
	case m.Status == nil:
		return "unreachable"
	case isCatchingUp(all, m.id()):
		return "catching up"
	case m.Replica != nil:
		return "replica"
	case m.Status.IsLearner:
		return "learner"
	case m.isLeader():
		return "leader"
	}
	return "follower"
}

// printStatusText writes the state of each member.
func printStatusText(p *client.Printer, all []*memberStatus, d diagnosis.Diagnosis) {
	fmt.Fprintln(p.W)
	var rows [][]string
	for _, m := range all {
		applied, size := "", ""
		if m.Status != nil {
			applied, size = fmt.Sprint(m.Status.RaftAppliedIndex), client.BytesText(m.Status.DbSize)
		}
		name, state := m.title(), m.state(all)
		if slices.Contains(d.Foreign, m.Endpoint) {
			state = "other cluster"
		}
		if m.survey != nil {
			name = cmp.Or(m.survey.Observations[0].Report.Name, name)
		}
		rows = append(rows, []string{name, state, applied, size, m.Endpoint})
	}
	header := []string{"NAME", "STATE", "APPLIED", "DB SIZE", "ENDPOINT"}
	p.Columns(withLags(all, (*memberStatus).replicaState, "LAG", header, rows))
	printTakeover(p, d.Takeover)
	if text := backupText(all); text != "" {
		fmt.Fprintln(p.W)
		p.Paragraph("", text)
	}
}

// respondingStates returns the statuses of the reachable members, in etcdctl's form.
func respondingStates(all []*memberStatus) (states []endpointState) {
	for _, m := range all {
		if m.Status != nil {
			states = append(states, endpointState{m.Endpoint, m.Status})
		}
	}
	return states
}

// unstartedMember reports whether m was added and has never connected.
func unstartedMember(m *pb.Member) bool { return m.Name == "" && len(m.ClientURLs) == 0 }
