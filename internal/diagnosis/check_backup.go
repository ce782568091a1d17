package diagnosis

import (
	"cmp"
	"slices"
	"time"

	"github.com/balsa-raft/balsa/internal/base/manual"
	"github.com/balsa-raft/balsa/internal/base/remedy"
)

// backupAgeMax applies to a leader that does not report whether its backup is overdue.
const backupAgeMax = 5 * time.Minute

func (r *Report) backupAge() time.Duration {
	return r.Time.Sub(cmp.Or(r.Backup.Newest, r.Started))
}

func (r *Report) isBackupOverdue() bool {
	return r.Backup.Overdue || r.Backup.LogInterval == 0 && r.backupAge() > backupAgeMax
}

func (r *Report) isFullBackupOverdue() bool {
	b := r.Backup
	return !b.LastFull.IsZero() && b.Interval > 0 && r.Time.Sub(b.LastFull) > 2*b.Interval+backupAgeMax
}

func checkBackup(c *cluster) (found []Finding) {
	with := c.filter(func(m *member) bool { return m.runs() && m.seen.Report.Backup != nil })
	if len(with) == 0 {
		return nil
	}
	uploader := with[0]
	if slices.Contains(with, c.leader) {
		uploader = c.leader
	}
	if f := c.failingBackup(with, uploader); f.Problem != "" {
		found = append(found, f)
	}
	if f := c.splitBackup(with); f.Problem != "" {
		found = append(found, f)
	}
	found = append(found, c.untriedBackup(uploader.seen.Report)...)
	outdated := slices.DeleteFunc(slices.Clone(with),
		func(m *member) bool { return m.seen.Report.Backup.Unlisted == nil })
	if len(outdated) > 0 {
		found = append(found, Finding{
			Severity: Warning, Members: titles(outdated),
			Problem:  sprintf("The automatic restore would fail on %s.", list(titles(outdated))),
			Evidence: []string{"--initial-cluster lacks " + list(outdated[0].seen.Report.Backup.Unlisted)},
			advice: remedy.Do(remedy.ListAllMembers,
				"List all members except replicas in --initial-cluster, and restart them one at a time."),
			commands: c.command(remedy.ListMembers),
		})
	}
	without := c.filter(func(m *member) bool { return m.runs() && m.seen.Report.Backup == nil && !m.Replica })
	if len(without) > 0 {
		found = append(found, Finding{
			Severity: Warning, Members: titles(without),
			Problem: sprintf("%s %s no backup archive, so backups stop while %s the leader.", list(titles(without)),
				pick(len(without), "has", "have"), pick(len(without), "it is", "one of them is")),
			Evidence: []string{"continuous backup is enabled on " + list(titles(with))},
			advice: remedy.Do(remedy.FixArchive,
				"Give all members the same backup settings, and restart them one at a time."),
			commands: onHost(remedy.RestartService, titles(without)...),
		})
	}
	return found
}

func (b *Backup) listCommand() remedy.Remedy {
	return remedy.Args{Archive: b.URL}.Run(remedy.ListBackups)
}

// failingBackup includes the errors of followers, because backups would stop if one of them became the leader.
func (c *cluster) failingBackup(with []*member, uploader *member) Finding {
	r := uploader.seen.Report
	b := r.Backup
	f := Finding{
		Severity: Warning, Evidence: []string{"no restorable moment is known"},
		advice: remedy.Join(
			remedy.Do(remedy.FixArchive,
				"Fix the cause in the error: check the archive's server or mount, its free "+
					"space, and each member's credentials and recipients. Backups resume by themselves. "),
			remedy.Do(remedy.SaveSnapshot, "Until then, take one by hand.")),
		commands: c.saveSnapshot(),
	}
	if !b.Newest.IsZero() {
		f.Evidence[0] = sprintf("the newest restorable moment is %s, %s ago", moment(b.Newest),
			duration(max(r.backupAge(), 0)))
	}
	for _, m := range with {
		if text := m.seen.Report.Backup.Error; text != "" {
			f.Members, f.Evidence = append(f.Members, m.title), append(f.Evidence, m.title+": "+trim(text))
			f.quoted = remedy.Join(f.quoted, m.seen.Report.Backup.remedy())
		}
	}
	switch {
	case b.Conflict:
		f.Problem = "The backup archive has another history, of an earlier cluster or of one that still runs."
		f.advice = remedy.Join(
			remedy.Do(remedy.StopCopy,
				"If two clusters run, stop the copy, or give it its own --backup-url; restore a test with --drill. "),
			remedy.Do(remedy.RestoreHistory, "If this cluster lacks data that the other history has, restore that "+
				"history: see %s. ", manual.URL("docs/operate/restore.md")),
			remedy.Do(remedy.PromoteHistory,
				"Only if this cluster has the data that a restore should give, promote its history. "),
			remedy.Do(remedy.FixArchive, "If the archive that you reach lacks that history, check that all members "+
				"have the same --backup-url, and reach the same server."))
		f.commands = remedy.Join(b.listCommand(),
			remedy.Args{Archive: b.URL, History: b.History}.Run(remedy.PromoteHistory))
	case b.Advice != nil && b.Advice.Vanished:
		f.Problem = "The backup archive has lost all backups of this cluster, so nothing is written to it."
		f.advice = remedy.Join(
			remedy.Do(remedy.FixArchive, "Mount its volume, or bring its objects back, and backups resume. "),
			remedy.Do(remedy.RestartArchive, "Only if they are permanently lost, start again with a full backup."))
		f.commands = remedy.Join(b.listCommand(), c.command(remedy.RestartArchive))
	case len(f.Members) > 0 && uploader == c.leader && r.isArchiving():
		f.Problem = sprintf("The backup archive is failing on %s, so backups would stop if %s became the leader.",
			list(f.Members), pick(len(f.Members), "it", "one of them"))
		f.advice = remedy.Do(remedy.FixArchive, "Fix the cause in the error. Every member needs a route or a mount to "+
			"the archive, and permission to list, read, write and delete in it. The members retry by themselves.")
		f.commands = onHost(remedy.ReadLog, f.Members...)
	case len(f.Members) > 0:
		f.Problem = sprintf("The backup archive is failing on %s.", list(f.Members))
	case uploader != c.leader: // no member uploads
	case r.isBackupOverdue():
		f.Problem = sprintf("The writes of the last %s are not backed up.", duration(r.backupAge()))
		f.advice = remedy.Join(
			remedy.Do(remedy.FixArchive, "The leader %s reports no error, so its requests hang or are too slow: check "+
				"the archive's server or mount, and the network to it. Backups resume by themselves. ", uploader.title),
			remedy.Do(remedy.SaveSnapshot, "Until then, take one by hand."))
	case r.isFullBackupOverdue():
		f.Problem = sprintf("The last full backup is %s old, but one is due every %s.",
			duration(r.Time.Sub(b.LastFull)), duration(b.Interval))
		f.advice = remedy.Join(
			remedy.Do(remedy.ReadLog, "Read the leader's log. "),
			remedy.Do(remedy.FixSettings, "If a full backup takes longer than --backup-interval, raise that."))
	case b.Checking || b.Newest.IsZero():
		f.Severity, f.Problem = Notice, "The leader has not confirmed yet that the archive can be restored."
		f.advice = remedy.Do(remedy.Wait,
			"After a start or an election, that takes a few seconds, or as long as a download of the backup.")
		f.commands = c.command(remedy.RunDoctor)
	}
	return f
}

func (r *Report) isArchiving() bool { return r.Backup.Error == "" && !r.isBackupOverdue() }

// untried returns the followers whose first trial write has not ended.
func (c *cluster) untried() []*member {
	return c.filter(func(m *member) bool {
		r := cmp.Or(m.seen.Report, &Report{})
		b := cmp.Or(r.Backup, &Backup{})
		return !r.leads() && !m.Replica && b.Checking && b.Error == ""
	})
}

// trialTimeMax is how long after its start a follower may take to find a full backup, and to write its trial objects.
const trialTimeMax = 2 * backupFollowMax

// untriedBackup warns of a trial write that hangs. Before that it is a notice, or each restart would raise a warning.
func (c *cluster) untriedBackup(uploader *Report) []Finding {
	untried, lastFull := c.untried(), uploader.Backup.LastFull
	if len(untried) == 0 {
		return nil
	}
	names, severity := titles(untried), Notice
	isFindable := !lastFull.IsZero() && uploader.Time.Sub(lastFull) > trialTimeMax
	for _, m := range untried {
		if r := m.seen.Report; isFindable && r.Behind == "" && r.Time.Sub(r.Started) > trialTimeMax {
			severity = Warning
		}
	}
	return []Finding{{
		Severity: severity, Members: names,
		Problem:  sprintf("It is not known yet whether %s could write backups as the leader.", list(names)),
		Evidence: []string{"the first trial write to the archive has not ended"},
		advice: remedy.Join(
			remedy.Do(remedy.Wait, "That takes a few seconds after a start, or after the first full backup. "),
			remedy.Do(remedy.FixArchive, "If it lasts, check the route or the mount to the archive.")),
		commands: c.command(remedy.RunDoctor),
	}}
}

// backupFollowMax is how long a follower may take to notice a history: several of its polls.
const backupFollowMax = 20 * time.Second

// splitBackup finds the members that do not see what the leader uploads, as with a directory on each member's own disk.
func (c *cluster) splitBackup(with []*member) Finding {
	if !slices.Contains(with, c.leader) || c.leader.seen.Report.Backup.Newest.IsZero() {
		return Finding{}
	}
	leader := c.leader.seen.Report
	blind := slices.DeleteFunc(slices.Clone(with), func(m *member) bool {
		r := m.seen.Report
		b, age := r.Backup, r.Time.Sub(r.Backup.Newest)
		// Different URLs alone may be different paths to one archive.
		if b.Error == "" && b.URL != leader.Backup.URL && b.History != leader.Backup.History {
			return false
		}
		if r.Behind != "" { // it recognizes its cluster's history only by the entries that it has applied
			return true
		}
		if b.Newest.IsZero() { // the leader's last full backup may be its first
			return b.Error != "" ||
				min(r.Time.Sub(r.Started), leader.Time.Sub(leader.Backup.LastFull)) < backupFollowMax
		}
		return b.Error != "" || age < 3*backupFollowMax || leader.Time.Sub(leader.Backup.Newest) > backupFollowMax
	})
	if len(blind) == 0 {
		return Finding{}
	}
	f := Finding{
		Severity: Warning, Members: titles(blind),
		Problem: sprintf("%s %s not see the backups that %s uploads.", list(titles(blind)),
			pick(len(blind), "does", "do"), c.leader.title),
		Evidence: []string{sprintf("%s has archived history %s up to %s", c.leader.title, leader.Backup.History,
			moment(leader.Backup.Newest))},
		advice: remedy.Join(
			remedy.Do(remedy.FixArchive, "Give all members the same --backup-url. A directory must be the same "+
				"shared storage on all of them: check that it is mounted. "),
			remedy.Do(remedy.VerifyBackup, "If they do share one archive, it may be corrupt: verify it.")),
		commands: onHost(remedy.VerifyBackup, titles(blind)...),
	}
	for _, m := range with {
		if url := m.seen.Report.Backup.URL; url != "" {
			f.Evidence = append(f.Evidence, m.title+" has --backup-url "+url)
		}
	}
	return f
}
