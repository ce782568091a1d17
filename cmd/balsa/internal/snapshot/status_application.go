package snapshot

import (
	"context"
	"fmt"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/offlinecli"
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
		offlinecli.FormatTime(b.Time))
	if data.Kind == appdata.DataDir {
		checked, err := checkApplicationDir(ctx, a, path, data)
		if err != nil {
			return err
		}
		status.TotalSize = checked.Bytes
		detail = fmt.Sprintf("Balsa has %s there. Those of the state machine were not read.",
			cli.Counted(int64(checked.Files), "file"))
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
	err := offline.WithDir(ctx, offlinecli.Env(a), path, "", func(d *offline.Dir) (err error) {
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
