package cluster

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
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
		select {
		case <-time.After(lagPause):
		case <-ctx.Done():
			return
		}
		for _, m := range lagging {
			again := &memberStatus{Endpoint: m.Endpoint}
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
	case learner(all, m.id(), false) != "false":
		return "catching up"
	case m.Status.IsLearner:
		return "learner"
	case m.leads():
		return "leader"
	}
	return "follower"
}

// printStatusText writes what is wrong, and then the state of each member.
func printStatusText(p *client.Printer, all []*memberStatus) {
	leader, problems := leaderOf(all), problems(all)
	switch {
	case leader == "":
		p.Paragraph("", "There is no leader, so writes fail. "+whyNoLeader(all))
	case len(problems) == 0 && len(all) == 1:
		p.Paragraph("", fmt.Sprintf("The cluster is healthy: %s is its only member.", leader))
	case len(problems) == 0:
		p.Paragraph("", fmt.Sprintf("The cluster is healthy: all %d members respond, and %s is the leader.", len(all),
			leader))
	default:
		p.Paragraph("", fmt.Sprintf("The cluster is available and %s is the leader, but:", leader))
	}
	for _, problem := range problems {
		p.Paragraph("- ", problem)
	}
	fmt.Fprintln(p.W)
	var rows [][]string
	for _, m := range all {
		applied, size := "", ""
		if m.Status != nil {
			applied, size = fmt.Sprint(m.Status.RaftAppliedIndex), client.BytesText(m.Status.DbSize)
		}
		rows = append(rows, []string{m.title(), m.state(all), applied, size, m.Endpoint})
	}
	p.Columns([]string{"NAME", "STATE", "APPLIED", "DB SIZE", "ENDPOINT"}, rows)
	for _, text := range []string{backupText(all), levelText(all)} {
		if text != "" {
			fmt.Fprintln(p.W)
			p.Paragraph("", text)
		}
	}
}

// leaderOf returns the leader according to the reachable members, or "".
func leaderOf(all []*memberStatus) (title string) {
	var term, leader uint64
	// Of several the one with the latest term leads: a leader that was cut off may not know yet that there is
	// another one.
	for _, m := range all {
		if m.Status.GetLeader() != 0 && m.Status.GetRaftTerm() >= term {
			term, leader = m.Status.GetRaftTerm(), m.Status.GetLeader()
		}
	}
	for _, m := range all {
		if leader != 0 && (m.Status.GetHeader().GetMemberId() == leader || m.member.GetID() == leader) {
			return m.title()
		}
	}
	if leader != 0 {
		return fmt.Sprintf("%x", leader)
	}
	return ""
}

// whyNoLeader counts the reachable voters, and names the others.
func whyNoLeader(all []*memberStatus) string {
	var missing []string
	voters := 0
	for _, m := range all {
		if m.member == nil {
			return "No reachable member can list the membership: pass all members in --endpoints to see each one."
		}
		if m.member.IsLearner || learner(all, fmt.Sprintf("%x", m.member.ID), false) != "false" {
			continue
		}
		voters++
		if m.Status == nil {
			missing = append(missing, m.title())
		}
	}
	majority := voters/2 + 1
	if voters-len(missing) >= majority {
		return fmt.Sprintf(`%d of %d voters respond, which is a quorum: check again in a few seconds. If there is `+
			`still no leader, they cannot reach each other at their peer URLs (see "balsa members").`,
			voters-len(missing), voters)
	}
	return fmt.Sprintf("A quorum needs %d of the %d voters; unreachable: %s.",
		majority, voters, strings.Join(missing, ", "))
}

// noLeaderText is the status error of a member without a leader.
const noLeaderText = "etcdserver: no leader"

// problems returns one sentence for each thing that is not as it should be.
func problems(all []*memberStatus) (found []string) {
	leader, waits := leaderOf(all), pending(all)
	var alarms []string // each member reports the alarms of all members
	for _, m := range all {
		switch {
		case m.unstarted && strings.Contains(waits, m.title()): // the message about the pending change covers it
			continue
		case m.unstarted:
			found = append(found, fmt.Sprintf("%s (%s) was added, and has not started yet or is catching up.",
				m.title(), strings.Join(m.member.GetPeerURLs(), ",")))
			continue
		case m.Status == nil:
			found = append(found, fmt.Sprintf("%s is unreachable: %s.", m.title(), m.Error))
			continue
		}
		for _, text := range m.Status.Errors {
			alarm := alarmText(all, text)
			switch {
			case alarm != "":
				alarms = append(alarms, alarm)
			case text != noLeaderText:
				found = append(found, fmt.Sprintf("%s: %s.", m.title(), strings.TrimPrefix(text, "balsa: ")))
			case leader != "":
				found = append(found, m.title()+" has no contact with the leader.")
			}
		}
		// Without a leader, or with an error, the member lags for that reason.
		if leader != "" && m.lag > 0 && len(m.Status.Errors) == 0 {
			found = append(found, fmt.Sprintf("%s is lagging: it has yet to apply %d of %d entries.",
				m.title(), m.lag, m.lag+m.Status.RaftAppliedIndex))
		}
	}
	slices.Sort(alarms)
	found = append(found, slices.Compact(alarms)...)
	if waits != "" {
		found = append(found, fmt.Sprintf("A membership change is pending: %s.", waits))
	}
	return append(found, backupProblems(all)...)
}

// alarmText explains an alarm from a status response. It returns "" if text is not an alarm.
func alarmText(all []*memberStatus, text string) string {
	var id uint64
	var alarm string
	if n, _ := fmt.Sscanf(text, "memberID:%d alarm:%s", &id, &alarm); n != 2 {
		return ""
	}
	title := fmt.Sprintf("%x", id)
	for _, m := range all {
		if m.member.GetID() == id || m.Status.GetHeader().GetMemberId() == id {
			title = m.title()
		}
	}
	switch alarm {
	case pb.AlarmType_NOSPACE.String():
		return fmt.Sprintf("%s is out of space (NOSPACE alarm), so the cluster rejects writes that add data. Compact "+
			"the history, or delete keys.", title)
	case pb.AlarmType_CORRUPT.String():
		return fmt.Sprintf("%s has data that differs from the other members' (CORRUPT alarm), so the cluster rejects "+
			"writes.", title)
	}
	return fmt.Sprintf("%s has raised the alarm %s.", title, alarm)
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
