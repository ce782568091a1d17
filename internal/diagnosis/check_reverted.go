package diagnosis

import (
	"github.com/balsa-raft/balsa/internal/base/manual"
	"github.com/balsa-raft/balsa/internal/base/remedy"
)

// The check for members that have started from older copies of their data directories.

func checkReverted(c *cluster) []Finding {
	found := checkBackupRevert(c)
	return append(found, checkResumed(c, len(found) > 0)...)
}

// checkBackupRevert also finds a revert of all members to the same moment, of which only the archive has evidence.
func checkBackupRevert(c *cluster) []Finding {
	f := Finding{
		Severity: Notice,
		Problem:  "The cluster has started from older copies of its data directories, such as volume snapshots.",
		advice: remedy.Join(
			remedy.Do(remedy.ListBackups, "The cluster lacks any writes that came after those copies. List the "+
				"backups, and compare the ends of the old histories with the start of the newest. "),
			remedy.Do(remedy.RestoreBackup, `To get the later writes back, pass their history to "balsa backup `+
				`restore --history", as in %s. That loses the writes since the revert.`,
				manual.URL("docs/operate/restore.md"))),
	}
	for _, m := range c.running() {
		r := m.seen.Report
		if r.BackupRevert.IsZero() || r.Backup == nil {
			continue
		}
		f.Evidence = append(f.Evidence, sprintf("at %s, %s found log entries in the backup archive that the "+
			"cluster lacks", moment(r.BackupRevert), m.title))
		f.commands = r.Backup.listCommand()
	}
	if len(f.Evidence) == 0 {
		return nil
	}
	return []Finding{f}
}

func checkResumed(c *cluster, archiveReported bool) (found []Finding) {
	for _, m := range c.running() {
		f := Finding{
			Severity: Notice, Members: []string{m.title},
			Problem: m.title + " has resumed with an older copy of its data directory, such as a volume snapshot.",
		}
		switch r := m.seen.Report; {
		case r.Resuming:
			f.Severity, f.Evidence = Warning, []string{"it does not have the newest log yet"}
			f.advice = remedy.Do(remedy.Wait, "Keep all members running until it has caught up.")
			f.commands = c.command(remedy.RunDoctor)
		case !r.Resumed.IsZero():
			f.Evidence = []string{"it resumed at " + moment(r.Resumed)}
			f.advice = remedy.Do(remedy.RestartClients, "The cluster has continued from its newest log. If all "+
				`members were reverted, later writes are lost. Unless a member has then logged "started a new `+
				`history", restart clients that cache revisions.`)
			f.commands = c.command(remedy.ShowStatus)
			if r.Backup != nil && !archiveReported { // a leader with a compacted log cannot detect the revert
				f.advise(remedy.Do(remedy.ListBackups,
					" An older history in the backup archive may still have those writes."))
				f.commands = remedy.Join(f.commands, r.Backup.listCommand())
			}
		default:
			continue
		}
		found = append(found, f)
	}
	return found
}
