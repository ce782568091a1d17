// Package snapshot implements "balsa snapshot", "balsa backup", "balsa folder", "balsa data" and "balsa recover":
// backup, restore, and the inspection and recovery of stopped members.
package snapshot

import (
	"errors"
	"fmt"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/balsa-raft/balsa/internal/server/offline/appdata"
	"github.com/balsa-raft/balsa/internal/server/offline/backup"
)

// Command returns "balsa snapshot".
func Command(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "snapshot",
		Short: "Restore from a snapshot file, or save one",
		Long: `Back up a cluster, and restore a backup into a new cluster.

The files have etcd's format: etcdutl reads what "balsa snapshot save" writes,
and Balsa reads what etcdctl saves. The data directory of a stopped Balsa or
etcd server can be used in place of a file.`,
		Args: cli.UnknownCommand,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	client.AddParentFlags(a, cmd)
	cmd.AddCommand(snapshotSaveCommand(a), snapshotStatusCommand(a), snapshotRestoreCommand(a))
	return cmd
}

func snapshotStatusCommand(a *cli.App) *cobra.Command {
	write := "simple"
	if a.IsTerminal(a.Stdout) {
		write = "text"
	}
	cmd := &cobra.Command{
		Use:   "status FILE|DIR",
		Short: "Inspect a snapshot file or a data directory",
		Long: `Show what a snapshot file, or the data directory of a stopped server, contains.
The command reads all of it and changes nothing.`,
		Args: cli.ArgCount(1, 1, "snapshot status FILE|DIR [flags]"),
		RunE: func(cmd *cobra.Command, args []string) error {
			s := &tempDir{}
			err := withTempDir(cmd.Context(), s, func() error { return showSnapshot(a, args[0], write, s) })
			if data, ok := errors.AsType[*appdata.Error](err); ok {
				return showApplication(cmd.Context(), a, args[0], write, data)
			}
			return err
		},
	}
	cmd.Flags().StringVarP(&write, "write-out", "w", write,
		"output format: simple, json, fields or table as in etcdutl, or text")
	return cmd
}

// Status describes a snapshot. Its fields in JSON also have etcdutl's names.
type Status struct {
	Hash      uint32 `json:"hash"`
	Revision  int64  `json:"revision"`
	TotalKey  int64  `json:"totalKey"`
	TotalSize int64  `json:"totalSize"`
	Version   string `json:"version"`

	Kind      backup.Kind `json:"kind"`
	HashKV    uint32      `json:"hashKV"`
	Compacted int64       `json:"compactRevision"`
	Leases    int         `json:"leases"`

	Users       int  `json:"users"`
	AuthEnabled bool `json:"authEnabled"`

	Unconfirmed bool `json:"unconfirmed,omitempty"`
}

func showSnapshot(a *cli.App, path, format string, s *tempDir) error {
	switch format {
	case "text", "simple", "json", "fields", "table":
	default:
		return cli.InputError("--write-out %q: choose text, simple, json, fields or table", format)
	}
	progress := newByteProgress(a, "reading "+path)
	store, info, err := backup.Read(path, backup.Options{
		OpenDisk: s.openDisk, Progress: progress.update, FileHash: true,
		SkipValues: format != "text" && format != "json", // only these show the HashKV of a file
	})
	progress.Clear()
	if err != nil {
		return err
	}
	WarnOfDoubts(a, path, info)
	users := store.Auth().Parts()
	closeStore(store)
	st := Status{
		Hash: info.Hash, Revision: info.Revision, TotalKey: info.Keys, TotalSize: info.Bytes, Version: info.Version,
		Kind: info.Kind, HashKV: info.Hash, Compacted: info.Compacted, Leases: info.Leases,
		Users: len(users.Users), AuthEnabled: users.Enabled, Unconfirmed: info.Unconfirmed,
	}
	if info.Kind == backup.EtcdFile {
		st.Hash, st.TotalSize = info.FileHash, info.DBBytes
	}
	return printSnapshot(&client.Printer{W: a.Stdout, Format: format}, path, st, info)
}

func printSnapshot(p *client.Printer, path string, st Status, info backup.Info) error {
	switch p.Format {
	case "json":
		return p.JSON(st)
	case "fields":
		p.Field("Hash", st.Hash)
		p.Field("Revision", st.Revision)
		p.Field("Keys", st.TotalKey)
		p.Field("Size", st.TotalSize)
		p.Field("Version", st.Version)
		return nil
	case "text":
		fmt.Fprintln(p.W, describeSnapshot(path, info))
		fmt.Fprintln(p.W, describeUsers(st))
		return nil
	}
	p.Rows([]string{"hash", "revision", "total keys", "total size", "version"}, [][]string{{
		fmt.Sprintf("%x", st.Hash), client.Itoa(st.Revision), client.Itoa(st.TotalKey),
		humanize.Bytes(uint64(st.TotalSize)),
		st.Version,
	}})
	return nil
}

// describeSnapshot describes a snapshot or a data directory in the format "text".
func describeSnapshot(path string, info backup.Info) string {
	kind := map[backup.Kind]string{
		backup.EtcdFile: "a snapshot in etcd's format", backup.EtcdFolder: "an etcd data directory",
		backup.BalsaFolder: "a Balsa data directory",
	}[info.Kind]
	text := fmt.Sprintf("%s is %s, with %s.\nIts history goes back to revision %d. HashKV is %d.",
		path, kind, contentOf(info), max(info.Compacted, 1), info.Hash)
	switch {
	case info.Kind == backup.EtcdFile && info.Verified:
		text += "\nThe checksum is valid."
	case info.Kind == backup.EtcdFile:
		text += "\nIt has no checksum, like a copy of etcd's db file: to restore it, add --skip-hash-check."
	}
	return text
}

func describeUsers(st Status) string {
	state := "disabled"
	if st.AuthEnabled {
		state = "enabled"
	}
	return fmt.Sprintf("It has %s, and authentication is %s.", counted(int64(st.Users), "user"), state)
}

func contentOf(info backup.Info) string {
	text := counted(info.Keys, "key")
	if info.Leases > 0 {
		text += " and " + counted(int64(info.Leases), "lease")
	}
	return fmt.Sprintf("%s at revision %d", text, info.Revision)
}

func counted(n int64, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return humanize.Comma(n) + " " + noun
}

// byteProgress shows the number of bytes processed on a terminal.
type byteProgress struct {
	cli.ProgressLine
	what     string
	terminal bool
	shown    time.Time
}

func newByteProgress(a *cli.App, what string) *byteProgress {
	return &byteProgress{cli.ProgressLine{W: a.Stderr}, what, a.IsTerminal(a.Stderr), time.Now()}
}

// How often progress is shown on a terminal, and written to a log.
const progressInterval, logInterval = 100 * time.Millisecond, 10 * time.Second

// phase returns an update function that also changes the label.
func (p *byteProgress) phase(what string) func(done, total int64) {
	return func(done, total int64) {
		p.what = what
		p.update(done, total)
	}
}

func (p *byteProgress) update(done, total int64) {
	p.show(func() string {
		if total > 0 {
			return fmt.Sprintf("%s: %d%%", p.what, 100*done/total)
		}
		return fmt.Sprintf("%s: %s", p.what, humanize.Bytes(uint64(done)))
	})
}

func (p *byteProgress) show(text func() string) {
	switch since := time.Since(p.shown); {
	case p.terminal && since >= progressInterval:
		p.Show(text())
	case since >= logInterval:
		fmt.Fprintln(p.W, text())
	default:
		return
	}
	p.shown = time.Now()
}
