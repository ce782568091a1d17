package snapshot

import (
	"errors"
	"fmt"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/offlinecli"
	"github.com/balsa-raft/balsa/internal/server/offline"
	"github.com/balsa-raft/balsa/internal/server/offline/appdata"
	"github.com/balsa-raft/balsa/internal/server/offline/backup"
)

func statusCommand(a *cli.App) *cobra.Command {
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
			err := offline.WithTempDisks(cmd.Context(), func(openDisk backup.OpenDisk) error {
				return showSnapshot(a, args[0], write, openDisk)
			})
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

func showSnapshot(a *cli.App, path, format string, openDisk backup.OpenDisk) error {
	switch format {
	case "text", "simple", "json", "fields", "table":
	default:
		return cli.InputError("--write-out %q: choose text, simple, json, fields or table", format)
	}
	progress := cli.NewProgress(a)
	store, info, err := backup.Read(path, backup.Options{
		OpenDisk: openDisk, FileHash: true,
		Progress:   func(done, total int64) { progress.Step("reading "+path, done, total) },
		SkipValues: format != "text" && format != "json", // only these show the HashKV of a file
	})
	progress.Clear()
	if err != nil {
		return err
	}
	offlinecli.WarnOfDoubts(a, path, info)
	users := store.Auth().Parts()
	store.Close()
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
		backup.EtcdFile: "a snapshot in etcd's format", backup.EtcdDir: "an etcd data directory",
		backup.BalsaDir: "a Balsa data directory",
	}[info.Kind]
	content := offlinecli.DescribeContent(info.Keys, info.Leases, info.Revision)
	text := fmt.Sprintf("%s is %s, with %s.\nIts history goes back to revision %d. HashKV is %d.",
		path, kind, content, max(info.Compacted, 1), info.Hash)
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
	return fmt.Sprintf("It has %s, and authentication is %s.", cli.Counted(int64(st.Users), "user"), state)
}
