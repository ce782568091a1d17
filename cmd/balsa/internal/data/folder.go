package data

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/balsa-raft/balsa/internal/base/escape"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/vfs"
	"github.com/spf13/cobra"
)

// FolderCommand returns "balsa folder".
func FolderCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "folder DIR",
		Short: "Inspect the data directory of a stopped server",
		Long: `Show what the data directory of a stopped server contains, without changing it.

After a permanent loss of quorum, use "balsa recover". To verify all files, use
"balsa data check".`,
		Args: cli.ArgCount(1, 1, "folder DIR [flags]"),
	}
	isJSON := cli.AddFormatFlag(cmd)
	cmd.RunE = func(_ *cobra.Command, args []string) error { return showDataDir(a, args[0], isJSON()) }
	return cmd
}

// DataDirJSON describes a data directory (balsa.DataDirInfo) in JSON. Its field names follow etcd's responses.
type DataDirJSON struct {
	Dir            string          `json:"dir"`
	Cluster        uint64          `json:"cluster_id"`
	FormerClusters []uint64        `json:"former_cluster_ids,omitempty"`
	Member         uint64          `json:"member_id"`
	LastTerm       uint64          `json:"last_term"`
	LastIndex      uint64          `json:"last_index"`
	SnapshotTerm   uint64          `json:"snapshot_term"`
	SnapshotIndex  uint64          `json:"snapshot_index"`
	KeysInStore    bool            `json:"keys_in_store,omitempty"` // not in the snapshot: see storeNote
	Written        string          `json:"written,omitempty"`
	Members        []dataDirMember `json:"members"`
	// Groups is set only for the directory of a multi-raft host.
	Groups map[balsa.GroupID]DataDirJSON `json:"groups,omitzero"`
}

type dataDirMember struct {
	ID        uint64 `json:"ID"`
	Address   string `json:"address"`
	IsLearner bool   `json:"isLearner,omitempty"`
}

func showDataDir(a *cli.App, dir string, asJSON bool) error {
	f, err := node.InspectDataDir(node.Config{Dir: dir})
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return cli.InputError("%s is not the data directory of a server: pass the server's --data-dir", dir)
	case errors.Is(err, balsa.ErrLocked):
		return cli.InputError(`%s is in use: stop its server first, or query it with "balsa status"`, dir)
	case err != nil:
		return err
	}
	if !asJSON {
		fmt.Fprintln(a.Stdout, escape.Lines(f.String()))
		if f.Groups == nil && len(f.Members) > 1 {
			fmt.Fprintln(a.Stdout, `Prefer "balsa recover": it compares the survivors, and first says what is lost.`)
		}
		if f.StateElsewhere {
			fmt.Fprintln(a.Stdout, storeNote(dir))
		}
		return nil
	}
	return (&client.Printer{W: a.Stdout}).JSON(newDataDirJSON(f))
}

func newDataDirJSON(f node.DataDirInfo) DataDirJSON {
	out := DataDirJSON{
		Dir: f.Dir, Cluster: f.Cluster, FormerClusters: f.Former, Member: uint64(f.Member), Members: []dataDirMember{},
		LastTerm: uint64(f.LastTerm), LastIndex: uint64(f.LastIndex), SnapshotTerm: uint64(f.SnapshotTerm),
		SnapshotIndex: uint64(f.SnapshotIndex), KeysInStore: f.StateElsewhere,
	}
	if !f.Written.IsZero() {
		out.Written = f.Written.UTC().Format(time.RFC3339)
	}
	for _, m := range f.Members {
		out.Members = append(out.Members, dataDirMember{ID: uint64(m.ID), Address: m.Address, IsLearner: m.Learner})
	}
	if f.Groups != nil {
		out.Groups = map[balsa.GroupID]DataDirJSON{}
	}
	for id, group := range f.Groups {
		out.Groups[id] = newDataDirJSON(group)
	}
	return out
}

// storeNote says where the keys are if the newest snapshot does not contain them.
func storeNote(dir string) string {
	store, err := datadir.StorePath(vfs.OS(), dir)
	if err == nil {
		_, err = os.Stat(store)
	}
	if err != nil {
		return fmt.Sprintf("The only copy of the keys was in %s, which cannot be read: %v. This directory is "+
			"unusable without them: use another survivor, or a backup.", store, err)
	}
	return fmt.Sprintf("The keys are in %s and in no other file: copy or move %s only as a whole.", store, dir)
}
