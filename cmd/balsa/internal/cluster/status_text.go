package cluster

import (
	"cmp"
	"fmt"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/balsa-raft/balsa/internal/diagnosis"
)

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
