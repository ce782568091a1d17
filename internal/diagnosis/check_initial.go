package diagnosis

import (
	"slices"

	"github.com/balsa-raft/balsa/internal/base/manual"
	"github.com/balsa-raft/balsa/internal/base/remedy"
)

// Initial members that have never joined. They extend the findings of other checks: one of their own would change the
// exit code of a script that ignores member-down.

// hasNeverJoined reports whether m is an initial member that no leader has recorded. Every release records a member's
// data directory when it connects, and promotes an added one only after that. Names and client URLs prove nothing: a
// restore or a migration may bring them from the previous cluster.
func (c *cluster) hasNeverJoined(m *member) bool {
	if m.Learner || !c.showsDirectories() || c.showsSignOfLife(m) {
		return false
	}
	isRecorded := func(listed Member) bool { return listed.ID == m.ID && listed.Incarnation != 0 }
	return !slices.ContainsFunc(c.running(), func(o *member) bool {
		return slices.ContainsFunc(o.seen.Report.Members, isRecorded)
	})
}

// showsDirectories reports whether a missing record means anything. The status of etcd or of an old release has none, a
// membership change may postpone them, and the member may be in another of the survey's clusters.
func (c *cluster) showsDirectories() bool {
	if c.leader == nil || len(c.histories) != 1 {
		return false
	}
	return c.newest.leads() && c.leader.Incarnation != 0 && c.newest.Pending == ""
}

func (c *cluster) showsSignOfLife(m *member) bool {
	responds := m.isWaiting() || m.failed.Failure.Responded() || m.failed.Failure == BadTLS
	isReached := func(o *member) bool {
		p := o.seen.Report.peer(m.ID)
		return p.Rejected || !p.Down && p.Error == "" && !p.LastContact.IsZero()
	}
	return responds || m.stopped || slices.ContainsFunc(c.running(), isReached)
}

const neverStarted = "an initial member that has never started, or has never reached a leader"

func (c *cluster) explainNeverJoined(f *Finding, m *member) {
	f.Evidence = append(f.Evidence, sprintf("the cluster has recorded no data directory for %s since it was "+
		"bootstrapped, restored or migrated", m.title))
	if c.isApplication() {
		return
	}
	f.advice = remedy.Join(
		remedy.Do(remedy.StartMembers, "Start %s soon, while the others are running. Until it has joined, it "+
			"cannot tell if another member loses its disk, and may form a quorum with it that lacks acknowledged "+
			"writes. Without peer certificates, any server at its peer URL is admitted in its place. ", m.title),
		remedy.Do(remedy.FixSettings, "Change the settings of the others to --join, but restart none of them until "+
			"then: see %s.\n", manual.URL("docs/operate/duplicate-bootstrap.md")),
		f.advice)
}
