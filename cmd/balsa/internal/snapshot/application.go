package snapshot

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/balsa-raft/balsa/internal/archive"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/offline"
	"github.com/balsa-raft/balsa/internal/server/offline/appdata"
)

// Only an application that embeds Balsa can read its own state. So the commands verify the checksums of its data, and
// say what restores it.

// applicationStatus is the result of "snapshot status" for an application's data.
type applicationStatus struct {
	Kind      appdata.Kind `json:"kind"`
	TotalSize int64        `json:"totalSize"`

	// These describe a backup.
	Machine string      `json:"stateMachine,omitempty"`
	Cluster uint64      `json:"cluster_id,omitempty"`
	Index   balsa.Index `json:"index,omitempty"`
	Time    time.Time   `json:"time,omitzero"`
}

// showApplication is showSnapshot for an application's backup file or data directory.
func showApplication(ctx context.Context, a *cli.App, path, format string, data *appdata.Error) error {
	b := data.Backup
	status := applicationStatus{
		Kind: data.Kind, TotalSize: b.Bytes, Machine: b.Machine, Cluster: b.Cluster, Index: b.Index, Time: b.Time,
	}
	detail := fmt.Sprintf("It has the state of cluster %x after entry %d, from %s.", b.Cluster, b.Index,
		formatTime(b.Time))
	if data.Kind == appdata.DataDir {
		checked, err := checkApplicationDir(ctx, a, path, data)
		if err != nil {
			return err
		}
		status.TotalSize = checked.Bytes
		detail = fmt.Sprintf("Balsa has %s there. Those of the state machine were not read.",
			counted(int64(checked.Files), "file"))
	}
	if format == "json" {
		return (&client.Printer{W: a.Stdout}).JSON(status)
	}
	_, err := fmt.Fprintf(a.Stdout, "%s is %s.\n%s\nThe checksums of %s are valid. To use the data, %s.\n", path,
		data.Describe(), detail, humanize.Bytes(uint64(status.TotalSize)), data.Advice())
	return err
}

func checkApplicationDir(ctx context.Context, a *cli.App, path string, data *appdata.Error) (offline.Checked, error) {
	var checked offline.Checked
	err := withDataDir(ctx, a, path, "", func(d *offline.Dir) (err error) {
		checked, err = d.Check()
		return err
	})
	if err != nil || len(checked.Problems) == 0 {
		return checked, err
	}
	first := checked.Problems[0]
	err = fmt.Errorf(`%s is %s, but it is corrupt: %s: %s; "%s data check" lists all problems`, path, data.Describe(),
		first.Path, first.Error, a.Program)
	return checked, &cli.ExitError{Code: cli.ExitCorrupt, Err: err}
}

// isApplications reports whether all restorable ranges of an archive are an application's.
func isApplications(ranges []node.ArchiveRange) bool {
	hasRevisions := func(r node.ArchiveRange) bool { return r.From.Revision != 0 || r.To.Revision != 0 }
	return len(ranges) > 0 && !slices.ContainsFunc(ranges, hasRevisions)
}

// groupsInstead returns the groups of a host, if their archives are why err says that the archive is empty. Otherwise
// it returns err.
func groupsInstead(ctx context.Context, from *node.Archive, err error) ([]balsa.GroupID, error) {
	if !errors.Is(err, balsa.ErrArchiveEmpty) {
		return nil, err
	}
	found, errGroups := from.Objects().Groups(ctx)
	if errGroups != nil {
		return nil, fmt.Errorf("%w; the search for the groups of a host has failed: %v", err, errGroups)
	}
	if len(found) == 0 {
		return nil, err
	}
	var groups []balsa.GroupID
	for _, id := range found {
		groups = append(groups, balsa.GroupID(id))
	}
	return groups, nil
}

// rejectApplications is for the result of archive.Choose, in a command that needs a server's archive.
func rejectApplications(ctx context.Context, from *node.Archive, chosen archive.Choice, err error) error {
	groups, err := groupsInstead(ctx, from, err)
	if err == nil && (len(groups) > 0 || chosen.IsApplications()) {
		return cli.InputError("%w", archive.ErrApplications)
	}
	return err
}

const applicationArchive = "The archive is of an application that embeds Balsa."

// verifyGroups is verifyObjects for each group of a host. It continues after a corrupt group.
func (v *verifier) verifyGroups(ctx context.Context, from *node.Archive, target node.ArchiveTarget,
	groups []balsa.GroupID) error {
	var failures []error
	for _, group := range groups {
		fmt.Fprintf(v.text, "Group %d:\n", uint64(group))
		if _, err := v.verifyObjects(ctx, from, group, target); err != nil {
			failures = append(failures, fmt.Errorf("group %d of the application's archive: %w", uint64(group), err))
		}
		if ctx.Err() != nil {
			break
		}
	}
	return errors.Join(failures...)
}

// checkApplicationsAge is checkLag for an archive without revisions.
func (v *verifier) checkApplicationsAge(chosen archive.Choice, age time.Duration) error {
	if v.ageMax > 0 && age > v.ageMax {
		return fmt.Errorf("the application's archive is stale: history %s ends at index %d, %v ago, which exceeds "+
			"--max-age: check Status().Archive on its leader", chosen.History, chosen.Newest.Index, age)
	}
	fmt.Fprintf(v.text, "Newest point: index %d, %v ago.\n", chosen.Newest.Index, max(age, 0))
	return nil
}

// skipTrial ends the verification of an application's archive. It fails if the flags ask for a trial restore.
func (v *verifier) skipTrial() error {
	if v.live || len(v.flags.points()) > 0 {
		return cli.InputError("the checksums are valid, but the archive is of an application that embeds Balsa: omit " +
			"--endpoints and the point to restore, and test a restore in that application, with balsa.ReplayArchive")
	}
	v.result.IsApplications = true
	_, err := io.WriteString(v.text, applicationArchive+" For a trial restore, call balsa.ReplayArchive there.\n")
	return err
}
