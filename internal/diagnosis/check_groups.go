package diagnosis

import (
	"slices"
	"strings"

	"github.com/balsa-raft/balsa/internal/base/remedy"
)

// GroupState is the state of a group on one host.
type GroupState string

// The states of a group.
const (
	GroupServing       GroupState = "serving"
	GroupLeaderless    GroupState = "leaderless"
	GroupWaiting       GroupState = "waiting"
	GroupStopped       GroupState = "has-stopped"
	GroupNotStarted    GroupState = "not-started"
	GroupCorrupt       GroupState = "corrupt-data"
	GroupLagging       GroupState = "lagging"
	GroupBackupFailing GroupState = "backup-failing"
)

var groupProblems = map[GroupState]string{
	GroupLeaderless: "no leader", GroupWaiting: "no data, and a bootstrap that waits", GroupStopped: "stopped",
	GroupNotStarted: "not been started", GroupCorrupt: "corrupt or diverged data", GroupLagging: "fallen behind",
	GroupBackupFailing: "a continuous backup that fails",
}

// faultyGroupsMax bounds the groups that a report names. It only counts the others.
const faultyGroupsMax = 20

// Groups sums up the groups of a multi-raft host.
type Groups struct {
	Total   int     `json:"total"`
	Serving int     `json:"serving"`
	Faulty  []Group `json:"faulty,omitzero"` // the first of those that do not serve
}

// Group is the state of one group.
type Group struct {
	ID    uint64     `json:"id"`
	State GroupState `json:"state"`
}

// Add counts a group.
func (g *Groups) Add(id uint64, state GroupState) {
	g.Total++
	if state == GroupServing {
		g.Serving++
	} else if len(g.Faulty) < faultyGroupsMax {
		g.Faulty = append(g.Faulty, Group{id, state})
	}
}

// checkGroups keeps hosts from passing for healthy while their groups are not. The cause takes a survey of the group.
func checkGroups(c *cluster) []Finding {
	f := Finding{
		Severity: Warning,
		advice: remedy.Do(remedy.RunDoctor, "Follow any finding about the hosts first. Then run the doctor for each "+
			"of these groups. A group that has not been started needs the application to call StartGroup or Remove."),
	}
	for _, m := range c.filter(func(m *member) bool { return m.runs() && m.seen.Report.Groups != nil }) {
		g := m.seen.Report.Groups
		if len(g.Faulty) == 0 {
			continue
		}
		var problems []string
		for _, group := range g.Faulty {
			problem, isKnown := groupProblems[group.State]
			if !isKnown {
				problem = "the state " + string(group.State)
			}
			problems = append(problems, sprintf("group %d has %s", group.ID, problem))
		}
		if slices.ContainsFunc(g.Faulty, func(group Group) bool { return group.State == GroupLeaderless }) {
			f.Severity = Critical
		}
		if len(f.Members) == 0 {
			flags := strings.TrimSpace(sprintf("%s --group %d", c.flags, g.Faulty[0].ID))
			f.commands = remedy.Args{Flags: flags}.Run(remedy.RunDoctor)
		}
		f.Members = append(f.Members, m.title)
		f.Evidence = append(f.Evidence, sprintf("%d of %s on %s: %s", g.Total-g.Serving,
			plural(g.Total, "group", "groups"), m.title, strings.Join(problems, "; ")))
	}
	if len(f.Members) == 0 {
		return nil
	}
	f.Problem = sprintf("Groups need attention on %s.", list(f.Members))
	return []Finding{f}
}
