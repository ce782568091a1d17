package undo

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/balsa-raft/balsa/internal/server/undo"
)

func (u *command) listDeletes(ctx context.Context) error {
	found, err := u.FindDeletes(ctx)
	if err != nil {
		return err
	}
	if u.isJSON() {
		return json.NewEncoder(u.app.Stdout).Encode(found)
	}
	return u.printDeletes(found)
}

func (u *command) printDeletes(found *undo.Deletions) error {
	w := tabwriter.NewWriter(u.app.Stdout, 0, 0, 2, ' ', 0)
	if len(found.Deletes) == 0 {
		fmt.Fprintf(w, "The cluster's history has no deletes in this range.%s\n", u.prefixHint())
	} else {
		fmt.Fprintln(w, "REVISION\tSEEN AT\tDELETED\tFIRST KEY\tUNDO WITH")
	}
	for _, d := range found.Deletes {
		seen := "unknown"
		if !d.Time.IsZero() {
			seen = d.Time.Format(time.RFC3339)
		}
		revisions := client.Itoa(d.Revision)
		if d.LastRevision > d.Revision {
			revisions += "-" + client.Itoa(d.LastRevision)
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%q\t%s\n", revisions, seen, cli.Counted(d.Keys, "key"), d.FirstKey,
			strings.Join(append([]string{"--revision", client.Itoa(d.UndoRevision)}, u.namespaceFlag(d)...), " "))
	}
	if found.Omitted > 0 {
		fmt.Fprintf(w, "Not listed: %s. Select a smaller range, or use --time.\n",
			cli.Counted(found.Omitted, "older delete"))
	}
	if found.Compacted > 0 {
		fmt.Fprintf(w, "History before revision %d is compacted. For an older state,\n%s.\n", found.Compacted,
			undo.BackupAdvice)
	}
	if len(found.Deletes) > 0 {
		d := found.Largest()
		fmt.Fprintf(w, "To restore the keys that existed before the largest delete, run\n  %s\n",
			u.commandLine(d.UndoRevision, append(u.namespaceFlag(d), "--only-deleted")...))
	}
	return w.Flush()
}

// namespaceFlag keeps the undo of a namespace's deletion from restoring what others have deleted since.
func (u *command) namespaceFlag(d undo.Deletion) []string {
	if d.Namespace == "" || u.Namespace != "" {
		return nil
	}
	return []string{"--namespace", cli.Quote(d.Namespace)}
}
