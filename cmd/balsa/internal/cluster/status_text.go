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

// A member lags if it is asked lagQuestions more times, lagPause apart, and still has not applied what was
// committed before the first question.
const (
	lagPolls = 5
	lagPause = 100 * time.Millisecond
)

// findLagging finds out which members lag. All members are asked at about the same time, and under load each of
// them has something left to apply at that moment. So those that were not as far as the cluster are asked again.
func findLagging(ctx context.Context, c *client.Client, all []*memberStatus) {
	var committed uint64
	for _, m := range all {
		committed = max(committed, m.Status.GetRaftIndex())
	}
	lagging := slices.DeleteFunc(slices.Clone(all), func(m *memberStatus) bool { return m.Status == nil })
	for question := 0; ; question++ {
		lagging = slices.DeleteFunc(lagging, func(m *memberStatus) bool {
			m.lag = committed - min(committed, m.Status.GetRaftAppliedIndex())
			return m.lag == 0
		})
		if len(lagging) == 0 || question == lagPolls {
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

// title returns the name by which people know the member.
func (m *memberStatus) title() string {
	if m.member != nil && m.Name == "" {
		return fmt.Sprintf("%x", m.member.ID)
	}
	return cmp.Or(m.Name, m.Endpoint)
}

// state says in a word or two what the member does.
func (m *memberStatus) state(all []*memberStatus) string {
	switch {
	case m.unstarted:
		return "joining"
	case m.Status == nil:
		return "no answer"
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
		p.Paragraph("", "There is no leader, and nothing can be written. "+whyNoLeader(all))
	case len(problems) == 0 && len(all) == 1:
		p.Paragraph("", fmt.Sprintf("The cluster is well: %s is its only member.", leader))
	case len(problems) == 0:
		p.Paragraph("", fmt.Sprintf("The cluster is well: all %d members answer, and %s leads.", len(all), leader))
	default:
		p.Paragraph("", fmt.Sprintf("The cluster works, %s leads, but:", leader))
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
	if text := levelText(all); text != "" {
		fmt.Fprintln(p.W)
		p.Paragraph("", text)
	}
}

// leaderOf returns the member that leads, as far as those that answer know, or nothing.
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

// whyNoLeader counts the voters that answer, and names those that do not.
func whyNoLeader(all []*memberStatus) string {
	var missing []string
	voters := 0
	for _, m := range all {
		if m.member == nil {
			return "Nobody who answers can say who all the members are: name them with --endpoints to see each."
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
		return fmt.Sprintf("%d of %d voters answer, which is enough to elect one: look again in some seconds. If "+
			"nothing changes, they do not reach each other at their peer URLs (\"balsa members\").",
			voters-len(missing), voters)
	}
	return fmt.Sprintf("It takes %d of the %d voters to elect one; missing: %s.",
		majority, voters, strings.Join(missing, ", "))
}

// noLeaderText is what a server says of itself if it hears no leader.
const noLeaderText = "etcdserver: no leader"

// problems returns one sentence for each thing that is not as it should be.
func problems(all []*memberStatus) (found []string) {
	leader, waits := leaderOf(all), pending(all)
	var alarms []string // each member reports the alarms of all members
	for _, m := range all {
		switch {
		case m.unstarted && strings.Contains(waits, m.title()): // the text about the change says more
			continue
		case m.unstarted:
			found = append(found, fmt.Sprintf("%s (%s) was added, and has not started yet or is catching up.",
				m.title(), strings.Join(m.member.GetPeerURLs(), ",")))
			continue
		case m.Status == nil:
			found = append(found, fmt.Sprintf("%s does not answer: %s.", m.title(), m.Error))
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
				found = append(found, m.title()+" hears no leader.")
			}
		}
		// Without a leader, or with an error, the member lags for that reason.
		if leader != "" && m.lag > 0 && len(m.Status.Errors) == 0 {
			found = append(found, fmt.Sprintf("%s lags: it has yet to apply %d of %d entries.",
				m.title(), m.lag, m.lag+m.Status.RaftAppliedIndex))
		}
	}
	slices.Sort(alarms)
	found = append(found, slices.Compact(alarms)...)
	if waits != "" {
		found = append(found, fmt.Sprintf("A change of the members is under way. It waits: %s.", waits))
	}
	return found
}

// alarmText says what an alarm in a status means. It returns nothing if the text is no alarm.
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
		return fmt.Sprintf("%s is full, so no member takes what makes the data grow. Compact their history or delete "+
			"some.", title)
	case pb.AlarmType_CORRUPT.String():
		return fmt.Sprintf("%s has other data than the others, so nothing is changed.", title)
	}
	return fmt.Sprintf("%s has the alarm %s.", title, alarm)
}

// respondingStates returns the statuses of the members that have answered, in etcdctl's form.
func respondingStates(all []*memberStatus) (states []endpointState) {
	for _, m := range all {
		if m.Status != nil {
			states = append(states, endpointState{m.Endpoint, m.Status})
		}
	}
	return states
}

// unstartedMember reports whether no other member has heard of m since it was added.
func unstartedMember(m *pb.Member) bool { return m.Name == "" && len(m.ClientURLs) == 0 }
