package cluster

import (
	"fmt"
	"slices"
	"strings"
)

// backupText returns the age of the newest restorable moment, or "" without continuous backup. The leader's view wins,
// because it uploads.
func backupText(all []*memberStatus) string {
	age, leader := "", leaderOf(all)
	for _, m := range all {
		if m.BackupAge != "" && (age == "" || m.leads() && m.title() == leader) {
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

// backupProblems includes followers, because backups would stop if one of them became the leader.
func backupProblems(all []*memberStatus) (found []string) {
	if !slices.ContainsFunc(all, func(m *memberStatus) bool { return m.BackupAge != "" }) {
		return nil
	}
	var failing []string
	cause := ""
	for _, m := range all {
		switch {
		case m.Status != nil && m.BackupAge == "":
			found = append(found, m.title()+" has no --backup-url, so backups stop while it is the leader.")
		case m.BackupError != "":
			if failing = append(failing, m.title()); cause == "" || m.leads() {
				cause = m.BackupError
			}
		}
	}
	if cause != "" {
		found = append(found, fmt.Sprintf("The backup archive is failing on %s: %s.", strings.Join(failing, ", "),
			strings.TrimSuffix(strings.TrimPrefix(cause, "balsa: "), ".")))
	}
	return found
}
