package snapshot

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/settings"
	"github.com/spf13/cobra"
)

func FolderCommand(a *cli.App) *cobra.Command {
	write := "simple"
	cmd := &cobra.Command{
		Use:   "folder DIR",
		Short: "Show what the data folder of a stopped server holds",
		Long: `Show what the data folder of a stopped server holds, and change nothing in it.

When most members of a cluster are lost for good, one that has survived can go on alone, with "balsa server ` +
			`--force-new-cluster".
Run this on each survivor first, and take the one whose last entry has the highest term, and of those with the same ` +
			`term the one
with the highest index.`,
		Args: cli.ArgCount(1, 1, "folder DIR [flags]"),
		RunE: func(_ *cobra.Command, args []string) error { return showDataDir(a, args[0], write) },
	}
	cmd.Flags().StringVarP(&write, "write-out", "w", write, "simple or json")
	return cmd
}

// DataDirJSON is a balsa.Folder in JSON. Its fields have the names that etcd's answers use for the same things.
type DataDirJSON struct {
	Dir            string          `json:"dir"`
	Cluster        uint64          `json:"cluster_id"`
	FormerClusters []uint64        `json:"former_cluster_ids,omitempty"`
	Member         uint64          `json:"member_id"`
	LastTerm       uint64          `json:"last_term"`
	LastIndex      uint64          `json:"last_index"`
	SnapshotTerm   uint64          `json:"snapshot_term"`
	SnapshotIndex  uint64          `json:"snapshot_index"`
	KeysInStore    bool            `json:"keys_in_store,omitempty"` // the snapshot is without them: see whereKeysAre
	Written        string          `json:"written,omitempty"`
	Members        []dataDirMember `json:"members"`
	// Groups is there only for the directory of a host with many groups.
	Groups map[balsa.GroupID]DataDirJSON `json:"groups,omitzero"`
}

type dataDirMember struct {
	ID        uint64 `json:"ID"`
	Address   string `json:"address"`
	IsLearner bool   `json:"isLearner,omitempty"`
}

func showDataDir(a *cli.App, dir, format string) error {
	if format != "simple" && format != "json" {
		return cli.InputError("--write-out %q must be simple or json", format)
	}
	f, err := balsa.ReadFolder(balsa.Config{Dir: dir})
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return cli.InputError("%s is not the data folder of a server: name what --data-dir names there", dir)
	case errors.Is(err, balsa.ErrLocked):
		return cli.InputError("%s is in use: stop its server first, or ask the server (balsa status)", dir)
	case err != nil:
		return err
	}
	if format == "simple" {
		fmt.Fprintln(a.Stdout, f)
		if f.StateElsewhere {
			fmt.Fprintln(a.Stdout, storeNote(dir))
		}
		return nil
	}
	return (&client.Printer{W: a.Stdout}).JSON(newDataDirJSON(f))
}

func newDataDirJSON(f balsa.Folder) DataDirJSON {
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

// storeNote says where a server has its keys whose newest snapshot is without them.
func storeNote(dir string) string {
	store := filepath.Join(dir, settings.StoreDir)
	if _, err := os.Stat(store); err != nil {
		return fmt.Sprintf("The keys were in %s alone, and they cannot be read: %v. Without them this folder is of no "+
			"use: take another survivor, or a backup.", store, err)
	}
	return fmt.Sprintf("The keys are in %s, and in no other file: copy and move %s only as a whole.", store, dir)
}
