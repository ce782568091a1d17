// Package offlinecli has what the commands for backups and stopped members share. Their logic is in
// internal/server/offline.
package offlinecli

import (
	"fmt"
	"time"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/internal/server/offline"
	"github.com/balsa-raft/balsa/internal/server/offline/backup"
)

// KeepLeasesUsage is the help of --keep-leases.
const KeepLeasesUsage = "let clients renew the old leases; two of them may then hold one lock"

// Env connects the offline packages to the program. Warnings and progress go to standard error.
func Env(a *cli.App) offline.Env {
	return offline.Env{
		Program: a.Program, Host: a.Env, Progress: cli.NewProgress(a),
		Warnf: func(format string, args ...any) { cli.Warnf(a.Stderr, format, args...) },
	}
}

// WarnOfDoubts prints backup.Info.Doubts.
func WarnOfDoubts(a *cli.App, path string, info backup.Info) {
	for _, doubt := range info.Doubts(path) {
		if a.Tool != "" {
			a.ToolLog("warn", doubt, nil)
		} else {
			cli.Warnf(a.Stderr, "%s.", doubt)
		}
	}
}

// FormatTime has the archive's precision: --time would reject a rounded end of a range.
func FormatTime(t time.Time) string { return t.UTC().Format("2006-01-02T15:04:05.000000Z") }

// DescribeContent returns a phrase such as "3 keys and 1 lease at revision 7".
func DescribeContent(keys int64, leases int, revision int64) string {
	text := cli.Counted(keys, "key")
	if leases > 0 {
		text += " and " + cli.Counted(int64(leases), "lease")
	}
	return fmt.Sprintf("%s at revision %d", text, revision)
}
