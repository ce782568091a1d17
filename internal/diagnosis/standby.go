package diagnosis

import (
	"cmp"
	"slices"

	"github.com/balsa-raft/balsa/internal/base/manual"
	"github.com/balsa-raft/balsa/internal/base/remedy"
)

// CheckVoters says why these members could not run the cluster alone. An operator may accept the risks, which concern
// settings. What the survey does not show counts against a member.
func CheckVoters(s Survey, voters []ID) (unready, risks []string) {
	c := newCluster(s, "")
	next := c.filter(func(m *member) bool { return slices.Contains(voters, m.ID) })
	if c.leader == nil || len(next) != len(voters) {
		return []string{"the leader has not confirmed the members"}, nil
	}
	for _, m := range next {
		if reason := c.unreadyToVote(m, next); reason != "" {
			unready = append(unready, m.title+" "+reason)
			continue
		}
		for _, reason := range []string{c.missingTLS(m), c.restartRisk(m, voters), c.backupRisk(m)} {
			if reason != "" {
				risks = append(risks, m.title+" "+reason)
			}
		}
	}
	return unready, risks
}

// LateMembers names those whose reports CheckVoters needs, and that are connected, but have not responded in time.
func LateMembers(s Survey, voters []ID) string {
	c := newCluster(s, "")
	return list(titles(c.filter(func(m *member) bool {
		isNeeded := slices.Contains(voters, m.ID) || c.leader == nil && !m.Learner
		isConnected := slices.ContainsFunc(c.running(), func(o *member) bool {
			p := o.seen.Report.peer(m.ID)
			return !p.Down && !p.LastContact.IsZero()
		})
		return isNeeded && m.seen.TimedOut && isConnected
	})))
}

// The reasons below continue a sentence that starts with the member's name. They are empty if nothing is wrong.

func (c *cluster) unreadyToVote(m *member, next []*member) string {
	switch r := m.seen.Report; {
	case r == nil:
		return "is unreachable"
	case r.Partial:
		return "does not report its state"
	case r.Repair != "", r.Resuming:
		return "is repairing its data"
	case r.Divergence != "", slices.Contains(c.alarms("CORRUPT"), m.ID):
		return "may have corrupt data"
	case r.Shutdown != "":
		return "is shutting down"
	case r.Disk.Surplus < 0, r.Disk.isLow():
		return sprintf("is low on disk space, with %s free", size(r.Disk.Free))
	case r.Store.Quota > 0 && r.Store.Bytes > r.Store.Quota:
		return "has more data than its --quota-backend-bytes"
	case r.Health != nil && r.Health.Stalled != "", r.DiskTrouble != "", r.Fsync.Unfinished > 0:
		return "is stalled"
	case r.Leader != c.leader.ID:
		return "is not in contact with the leader"
	case m.seen.LargePacketsLostFrom != 0:
		return "is behind a link that drops large packets"
	case m.seen.Lag > 0, r.Behind != "":
		return "has not caught up"
	}
	cutOff := slices.DeleteFunc(slices.Clone(next), func(o *member) bool {
		p := m.seen.Report.peer(o.ID)
		return o == m || !o.runs() || !p.Down && !p.LastContact.IsZero()
	})
	if len(cutOff) > 0 {
		return "cannot reach " + list(titles(cutOff))
	}
	return ""
}

// isLow agrees with the alert BalsaDiskSpaceLow.
func (d Disk) isLow() bool { return d.Free < 2*d.Needed }

// tlsFeatures are what a standby must have if all voters do.
var tlsFeatures = []struct {
	name string
	has  func(*Report) bool
}{
	{"peer TLS", func(r *Report) bool { return r.hasCertificate("peer") }},
	{"client TLS", func(r *Report) bool { return r.hasCertificate("client") }},
	{"client certificate authentication", func(r *Report) bool {
		return slices.ContainsFunc(r.Listeners, func(l Listener) bool { return l.ClientCert })
	}},
}

func (r *Report) hasCertificate(side string) bool {
	return slices.ContainsFunc(r.Certificates, func(c Certificate) bool { return c.Side == side })
}

func (c *cluster) missingTLS(m *member) string {
	var missing []string
	for _, f := range tlsFeatures {
		lacks := func(o *member) bool { return !f.has(o.seen.Report) }
		if voters := c.runningVoters(); lacks(m) && len(voters) > 0 && !slices.ContainsFunc(voters, lacks) {
			missing = append(missing, f.name)
		}
	}
	if len(missing) == 0 {
		return ""
	}
	return "lacks the voters' " + list(missing)
}

// restartRisk finds what open connections and loaded files hide.
func (c *cluster) restartRisk(m *member, voters []ID) string {
	r := m.seen.Report
	restart := cmp.Or(r.Restart, &Restart{Unfinished: len(r.Certificates) > 0})
	switch {
	case slices.ContainsFunc(r.Certificates, func(c Certificate) bool { return c.NotAfter.Before(r.Time) }):
		return "has an expired certificate"
	case restart.Error != "", len(restart.TLS) > 0:
		return sprintf("would fail after a restart (%s)", trim(cmp.Or(restart.Error, first(restart.TLS))))
	case restart.Unfinished:
		return "has not tested its configuration and certificate files"
	}
	for _, h := range slices.Concat(restart.Handshakes, restart.Dials) {
		if h.Error != "" && slices.Contains(voters, h.Peer) {
			return sprintf("cannot open a new connection to %s (%s)", c.title(h.Peer), trim(h.Error))
		}
	}
	return ""
}

// votersBackup returns the leader's backup, or else another voter's, or nil.
func (c *cluster) votersBackup() (b *Backup) {
	for _, m := range c.runningVoters() {
		if b == nil || m == c.leader {
			b = cmp.Or(m.seen.Report.Backup, b)
		}
	}
	return b
}

func (c *cluster) backupRisk(m *member) string {
	switch b, voters := m.seen.Report.Backup, c.votersBackup(); {
	case voters == nil:
	case b == nil:
		return "has no --backup-url, so backups would stop"
	case b.Error != "":
		return sprintf("cannot use the backup archive (%s)", trim(b.Error))
	case voters.History != "" && b.History != voters.History:
		return "does not see the voters' backups at its --backup-url"
	case b.Checking && m != c.leader: // the leader writes already, and checks something else
		return "has not completed its test of the backup archive yet"
	}
	return ""
}

// checkStandby leaves settings that are present, and do not work, to the checks of all members.
func checkStandby(c *cluster) []Finding {
	f := Finding{
		Severity: Warning,
		advice: remedy.Do(remedy.FixSettings, "A replica serves the same data as the voters. Give it their TLS "+
			"settings, and restart it. Until then, a switchover to it is rejected."),
	}
	for _, m := range c.reporting() {
		if reason := c.missingTLS(m); m.Replica && reason != "" {
			f.Members, f.Evidence = append(f.Members, m.title), append(f.Evidence, m.title+" "+reason)
		}
	}
	if len(f.Members) == 0 {
		return nil
	}
	f.Problem = sprintf("The voters' TLS settings are missing on %s.", list(f.Members))
	f.commands = onHost(remedy.CheckConfig, f.Members...)
	return []Finding{f}
}

// standbyNotes are not findings, because a replica that is never to vote needs no access to the archive.
func (c *cluster) standbyNotes() []string {
	without := c.filter(func(m *member) bool { return m.Replica && m.runs() && m.seen.Report.Backup == nil })
	if len(without) == 0 || c.votersBackup() == nil {
		return nil
	}
	return []string{sprintf("There is no --backup-url on %s %s, so backups would stop after a switchover or a "+
		"takeover. Give a standby site the voters' backup settings.",
		pick(len(without), "the replica", "the replicas"), list(titles(without)))}
}

// promotionNotes find a replica that was promoted by itself. A switchover and a takeover change a whole site, and leave
// an odd number of voters that were all started in the same way.
func (c *cluster) promotionNotes() []string {
	startedAs := func(role Role) []*member {
		return c.filter(func(m *member) bool { return m.runs() && !m.Learner && m.seen.Report.StartedAs == role })
	}
	promoted := startedAs(RoleReplica)
	isWholeSite := len(startedAs(RoleVoter)) == 0 && len(c.voters())%2 == 1
	if len(promoted) == 0 || isWholeSite {
		return nil
	}
	return []string{sprintf("%s %s with --replica, but %s among the %d voters, as after a promotion. Writes and the "+
		`quorum may now depend on another site. If that is not intended, run "balsa members voters" with the names `+
		"of the members that are to vote: see %s.", list(titles(promoted)),
		pick(len(promoted), "runs", "run"), pick(len(promoted), "is", "are"), len(c.voters()),
		manual.URL("docs/operate/deployers.md#replicas"))}
}
