package cluster

import "fmt"

// backupText returns the age of the newest restorable moment, or "" without continuous backup. The leader's view wins,
// because it uploads.
func backupText(all []*memberStatus) string {
	age := ""
	for _, m := range all {
		if m.BackupAge != "" && (age == "" || m.isLeader()) {
			age = m.BackupAge
		}
	}
	switch age {
	case "":
		return ""
	case "unknown":
		return "Backup: no restorable moment is known yet."
	}
	return fmt.Sprintf("Backup: the newest restorable moment is %s old.", age)
}
