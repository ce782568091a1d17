package diagnosis

import (
	"cmp"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/base/remedy"
)

// cluster is what the checks see: a survey, arranged by member.
type cluster struct {
	survey    Survey
	flags     string          // connect a balsa command to this cluster
	histories [][]Observation // more than one if the survey has found several clusters; the rest is about the first
	rehearsal []Observation   // of the members that rehearse a takeover
	newest    *Report         // the leader's report, or else the one with the newest log; nil if there is none
	members   []*member
	leader    *member       // nil if there is none
	unknown   []Observation // endpoints that have not responded, and belong to no known member
}

// member is one member with the best observation of it.
type member struct {
	Member
	title    string
	argument string      // names it in a command
	seen     Observation // its Report is nil if the member is down
	failed   Observation // the query of its client endpoint, if that has failed
	stopped  bool        // it has responded that it has stopped
}

func newCluster(s Survey, flags string) *cluster {
	c := &cluster{survey: s, flags: flags, histories: s.histories()}
	c.separateRehearsal()
	if len(c.histories) > 0 {
		c.newest = newestReport(c.histories[0])
		c.addMembers(c.histories[0])
	}
	for _, o := range s.Observations {
		if o.Report == nil {
			c.addFailure(o)
		}
	}
	if r := c.newest; r != nil {
		// An old release that leads may not say so itself.
		if m := c.member(r.Leader); m != nil && m.runs() && (r.leads() || m.seen.Report.Term == 0) {
			c.leader = m
		}
	}
	if len(c.runningVoters()) < c.quorum() {
		c.leader = nil // it is about to step down
	}
	return c
}

// addEndpoints treats the endpoints as members, if none has responded: their errors may still show the cause.
func (c *cluster) addEndpoints() {
	for _, o := range c.unknown {
		failed := Observation{Error: o.Error, Condition: o.Condition, Detail: o.Detail, Failure: o.Failure}
		c.members = append(c.members, &member{title: o.Endpoint, failed: failed})
	}
}

// newestReport prefers the highest term of a leader: a leader that is cut off may not know yet that there is another.
func newestReport(all []Observation) *Report {
	rank := func(o Observation) []uint64 {
		r := o.Report
		leads := r.leads() && r.Stopped == ""
		return []uint64{count(leads), count(len(r.Members) > 0), r.Term, count(!r.Partial), r.Commit}
	}
	return slices.MaxFunc(all, func(a, b Observation) int { return slices.Compare(rank(a), rank(b)) }).Report
}

func count(b bool) uint64 {
	if b {
		return 1
	}
	return 0
}

func (c *cluster) addMembers(all []Observation) {
	listed := c.newest.Members
	for _, o := range all {
		if len(listed) == 0 {
			listed = o.Report.Members
		}
	}
	for _, m := range listed {
		m.Replica = m.Learner && isListedAsReplica(m.ID, all...)
		c.members = append(c.members, &member{Member: m})
	}
	for _, o := range all {
		m := c.member(o.Report.ID)
		if m == nil && len(listed) > 0 {
			continue // it was removed, or the newest report was taken just before it was added
		}
		if m == nil {
			m = &member{Member: Member{ID: o.Report.ID, Name: o.Endpoint}}
			c.members = append(c.members, m)
		}
		m.add(o)
	}
	for _, m := range c.members {
		m.title = m.Name
		// The commands in the advice would reject a name that is ambiguous.
		if !isPlainName(m.Name) || len(c.filter(func(o *member) bool { return o.Name == m.Name })) > 1 {
			m.title = m.ID.String()
		}
		m.argument = m.title
		if c.isApplication() && m.title == m.ID.String() { // "1 is the leader" would read as a count
			m.title = "member " + m.title
		}
	}
	slices.SortStableFunc(c.members, func(a, b *member) int { return strings.Compare(a.title, b.title) })
}

// add keeps the first complete report. Only a member that reaches the others can measure a lag or a skew.
func (m *member) add(o Observation) {
	m.Name, m.Unstarted = cmp.Or(o.Report.Name, m.Name), false
	if o.Report.Stopped != "" {
		m.stopped, m.seen.Error = true, "it has stopped: "+trim(o.Report.Stopped)
		return
	}
	was := m.seen
	if !m.runs() || was.Report.Partial && (!o.Report.Partial || was.Report.Term == 0) {
		m.seen = o
	}
	m.seen.Lag = max(was.Lag, o.Lag)
	for _, measured := range []Observation{was, o} {
		if measured.skewMin() > m.seen.skewMin() {
			m.seen.Skew, m.seen.SkewError = measured.Skew, measured.SkewError
		}
	}
}

func (o Observation) skewMin() time.Duration { return o.Skew.Abs() - o.SkewError }

func (c *cluster) addFailure(o Observation) {
	switch m := c.member(o.ID); {
	case m == nil && o.Endpoint != "":
		c.unknown = append(c.unknown, o)
	case m == nil:
	case o.Endpoint != "":
		m.failed = o
	case !m.runs():
		m.seen.Error, m.seen.TimedOut = cmp.Or(m.seen.Error, o.Error), o.TimedOut
	}
}

func (m *member) runs() bool { return m.seen.Report != nil }

// reason returns why a member is down. A client's error is preferred, because it can report a full disk.
func (m *member) reason() string { return trim(cmp.Or(m.failed.Error, m.seen.Error, "no response")) }

// condition returns the kind of a member's problem, according to the member or else to its peers, or "".
func (c *cluster) condition(m *member) condition.Kind {
	kind := m.failed.kind()
	if m.runs() {
		kind = m.seen.Report.Condition
	}
	if c.follows(m) { // a peer that rejects its directory is itself outdated
		return kind
	}
	for _, other := range c.running() {
		if p := other.seen.Report.peer(m.ID); p.Down && p.Condition == condition.OtherMember && !m.runs() {
			return p.Condition // a server that waits at its client URL is not at its peer URL
		} else if p.Down && p.Condition != condition.RejectsDirectory && p.Condition != condition.OtherMember {
			kind = cmp.Or(kind, p.Condition)
		}
	}
	// Its peers cannot tell if they dial an address that it has left.
	rejects := func(p Peer) bool { return p.Down && p.Condition == condition.RejectsDirectory }
	if kind == "" && m.runs() && c.leader != nil && m.seen.Report.Leader == 0 &&
		slices.ContainsFunc(m.seen.Report.Peers, rejects) {
		return condition.OtherDirectory
	}
	return kind
}

// address returns where the member should be.
func (m *member) address() string {
	return cmp.Or(first(m.ClientURLs), first(m.PeerURLs), m.failed.Endpoint)
}

func first(all []string) string {
	if len(all) == 0 {
		return ""
	}
	return all[0]
}

func (c *cluster) member(id ID) *member {
	if i := slices.IndexFunc(c.members, func(m *member) bool { return m.ID == id }); i >= 0 {
		return c.members[i]
	}
	return nil
}

// title returns the name of a member, or its ID if it is unknown.
func (c *cluster) title(id ID) string {
	if m := c.member(id); m != nil {
		return m.title
	}
	return id.String()
}

func (c *cluster) filter(keep func(*member) bool) []*member {
	return slices.DeleteFunc(slices.Clone(c.members), func(m *member) bool { return !keep(m) })
}

func (c *cluster) running() []*member { return c.filter((*member).runs) }
func (c *cluster) voters() []*member  { return c.filter(func(m *member) bool { return !m.Learner }) }
func (c *cluster) quorum() int        { return len(c.voters())/2 + 1 }

func (c *cluster) runningVoters() []*member {
	return c.filter(func(m *member) bool { return m.runs() && !m.Learner })
}

// reporting returns the members that have a complete report.
func (c *cluster) reporting() []*member {
	return c.filter(func(m *member) bool { return m.runs() && !m.seen.Report.Partial })
}

// lastContact returns when any member last heard from m, or zero.
func (c *cluster) lastContact(m *member) (last time.Time) {
	for _, other := range c.running() {
		if t := other.seen.Report.peer(m.ID).LastContact; t.After(last) {
			last = t
		}
	}
	return last
}

// alarms returns the members that have raised an alarm, in the view of the newest report.
func (c *cluster) alarms(kind string) (ids []ID) {
	for _, a := range cmp.Or(c.newest, &Report{}).Alarms {
		if a.Type == kind {
			ids = append(ids, a.Member)
		}
	}
	return ids
}

// command returns a balsa command line that connects to this cluster.
func (c *cluster) command(action remedy.Action) remedy.Remedy {
	return remedy.Args{Flags: c.flags}.Run(action)
}

// about returns the arguments for a balsa command about a member.
func (c *cluster) about(member string) remedy.Args {
	return remedy.Args{Member: member, Flags: c.flags}
}

func (c *cluster) saveSnapshot() remedy.Remedy {
	return remedy.Args{File: "backup.db", Flags: c.flags}.Run(remedy.SaveSnapshot)
}

func (c *cluster) state(m *member) string {
	switch {
	case m.Unstarted && c.leader != nil:
		return "joining"
	case !m.runs() && m.isWaiting(), c.isApplication() && m.runs() && m.seen.Report.Condition != "":
		return "waiting"
	case c.isApplication() && m.stopped && !m.runs():
		return "stopped"
	case c.isApplication() && m.runs() && m.seen.Report.Partial && m != c.leader:
		return "no report"
	case !m.runs():
		return "unreachable"
	case m.Promoting:
		return "catching up"
	case m.Replica:
		return "replica"
	case m.Learner:
		return "learner"
	case m == c.leader:
		return "leader"
	}
	return "follower"
}

// isPlainName rejects a name that a command would take for a flag, or that would add a line to the advice.
func isPlainName(name string) bool {
	return name != "" && name[0] != '-' && !strings.ContainsFunc(name, func(r rune) bool { return !unicode.IsPrint(r) })
}
