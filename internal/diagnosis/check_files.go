package diagnosis

import "github.com/balsa-raft/balsa/internal/base/remedy"

// checkForeignFiles reports an operator's files among a member's own, where the next restore would delete them.
func checkForeignFiles(c *cluster) []Finding {
	return c.restartFinding(Finding{
		Problem: "The directory member/ of %s has files that Balsa has not created.",
		advice: remedy.Do(remedy.FixHost, "Move these files out of member/, because a restore or a wipe deletes that "+
			"directory. Balsa 0.6.0 may have moved them there from the data directory: if they are backups, check "+
			"that the backup job still works. The member can keep running."),
	}, remedy.CheckConfig, func(r *Restart) []string { return r.ForeignFiles })
}
