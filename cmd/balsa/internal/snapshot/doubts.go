package snapshot

import (
	"fmt"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/internal/server/offline/backup"
)

// Doubts returns what a backup says against itself. Every command that reads one shows that on standard error.
func Doubts(path string, info backup.Info) (doubts []string) {
	if info.Unconfirmed {
		doubts = append(doubts, fmt.Sprintf("%s is unconfirmed: it was saved from a member without a quorum, and may "+
			"lack acknowledged writes. If another member has a revision above %d, use that member's data",
			path, info.Revision))
	}
	if info.Corrupt {
		doubts = append(doubts, path+" has a CORRUPT alarm: its values may be wrong. Compare its HashKV with the "+
			"other members'")
	}
	return doubts
}

// WarnOfDoubts prints Doubts.
func WarnOfDoubts(a *cli.App, path string, info backup.Info) {
	for _, doubt := range Doubts(path, info) {
		if a.Tool != "" {
			a.ToolLog("warn", doubt, nil)
		} else {
			cli.Warnf(a.Stderr, "%s.", doubt)
		}
	}
}
