package etcdtool

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"
	bolterrors "go.etcd.io/bbolt/errors"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/offlinecli"
	"github.com/balsa-raft/balsa/internal/base/wakeup"
	"github.com/balsa-raft/balsa/internal/server/etcddata"
	"github.com/balsa-raft/balsa/internal/server/offline"
	"github.com/balsa-raft/balsa/internal/server/offline/backup"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

const lockWaitDefault = 10 * time.Second

// etcdutl has the commands that work on files: etcd's, or the data directory of a stopped Balsa server.
type etcdutl struct {
	app      *cli.App
	lockWait time.Duration // 0: unlimited
	namesDir bool          // the command line of a restore has --data-dir
}

func addEtcdutl(a *cli.App, root *cobra.Command) {
	u := &etcdutl{app: a}
	fs := root.PersistentFlags()
	fs.DurationVar(&u.lockWait, "timeout", lockWaitDefault, "how long to wait for a server to stop; 0: without limit")
	fs.StringP("write-out", "w", "simple", formatUsage)
	group := &cobra.Command{Use: "snapshot", Short: "Inspect and restore snapshot files"}
	group.AddCommand(u.restoreCommand(), u.statusCommand())
	root.AddCommand(group, u.hashKVCommand(), u.defragCommand(), u.migrateCommand())
}

// whenStopped repeats do while a server is using its files.
func (u *etcdutl) whenStopped(ctx context.Context, do func() error) error {
	for deadline := time.Now().Add(cmp.Or(u.lockWait, noTimeout)); ; {
		err := do()
		inUse := errors.Is(err, etcddata.ErrInUse) || errors.Is(err, balsa.ErrLocked)
		if !inUse || time.Now().After(deadline) || !wakeup.Sleep(ctx, 100*time.Millisecond) {
			return err
		}
	}
}

// inspect reads a source, and calls show with its store.
func (u *etcdutl) inspect(cmd *cobra.Command, path string, o backup.Options,
	show func(*client.Printer, *kv.Store, backup.Info) error) error {
	p := &client.Printer{W: u.app.Stdout, Format: text(cmd.Flags(), "write-out"), AsTool: true}
	path = offline.SourceOf(path)
	_, missing := os.Stat(path)
	if err := cmp.Or(missing, checkFormat(p.Format)); err != nil {
		return failure(err)
	}
	if p.Format == "protobuf" {
		return unsupported(p.Format)
	}
	var info backup.Info
	load := func(open backup.OpenDisk) (store *kv.Store, err error) {
		err = u.whenStopped(cmd.Context(), func() (err error) {
			o.OpenDisk = open
			store, info, err = backup.Read(path, o)
			return err
		})
		if err != nil && isNoDatabase(path) {
			return nil, reword(err, cli.ExitFailure, bolterrors.ErrInvalid.Error())
		}
		return store, err
	}
	return failure(offline.WithStore(cmd.Context(), load, func(s *kv.Store) error {
		offlinecli.WarnOfDoubts(u.app, path, info)
		return show(p, s, info)
	}))
}

func isNoDatabase(path string) bool {
	if file, err := os.Stat(path); err != nil || file.IsDir() {
		return false
	}
	db, err := etcddata.OpenDB(path)
	if err == nil {
		db.Close()
	}
	return errors.Is(err, bolterrors.ErrInvalid)
}

// column is one value in etcdutl's output, with its name in each format.
type column struct {
	json, field, title string
	value              any
	cell               string // in the formats "simple" and "table", unless that is the value
}

func printColumns(p *client.Printer, all ...column) error {
	var titles, cells, pairs []string
	for _, c := range all {
		if p.Format == "fields" {
			p.Field(c.field, c.value)
		}
		value, err := json.Marshal(c.value)
		if err != nil {
			return err
		}
		pairs = append(pairs, fmt.Sprintf("%q:%s", c.json, value))
		titles, cells = append(titles, c.title), append(cells, cmp.Or(c.cell, fmt.Sprint(c.value)))
	}
	switch p.Format {
	case "json":
		fmt.Fprintf(p.W, "{%s}\n", strings.Join(pairs, ","))
	case "simple", "table":
		p.Rows(titles, [][]string{cells})
	}
	return nil
}

func (u *etcdutl) statusCommand() *cobra.Command {
	return &cobra.Command{
		Use: "status FILE", Short: "Verify a snapshot, and print its hash, revision and size",
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) != 1 {
				return badArgs("snapshot status requires exactly one argument")
			}
			o := backup.Options{SkipValues: true}
			return u.inspect(cmd, args[0], o, func(p *client.Printer, _ *kv.Store, info backup.Info) error {
				return printStatus(p, args[0], info)
			})
		},
	}
}

func printStatus(p *client.Printer, path string, info backup.Info) error {
	info.Version = cmp.Or(info.Version, apiVersion()+".0")
	if info.Kind == backup.EtcdFile {
		db, err := etcddata.OpenDB(path)
		if err != nil {
			return err
		}
		defer db.Close()
		if info.Hash, err = db.Hash(); err != nil {
			return err
		}
		info.Revision, info.Bytes, info.Version = db.LastKeyRevision, db.Bytes, db.StorageVersion
	}
	return printColumns(p,
		column{"hash", "Hash", "hash", info.Hash, fmt.Sprintf("%x", info.Hash)},
		column{"revision", "Revision", "revision", info.Revision, ""},
		column{"totalKey", "Keys", "total keys", info.Keys, ""},
		column{"totalSize", "Size", "total size", info.Bytes, humanize.Bytes(uint64(info.Bytes))},
		column{"version", "Version", "version", info.Version, ""})
}

func (u *etcdutl) hashKVCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "hashkv FILE", Short: "Print a hash of the key-value history", Args: cobra.ExactArgs(1)}
	revision := cmd.Flags().Int64("rev", 0, "last revision to hash (default: the latest)")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return u.inspect(cmd, args[0], backup.Options{}, func(p *client.Printer, store *kv.Store, _ backup.Info) error {
			r, err := store.HashKV(*revision)
			switch {
			case errors.Is(err, kv.ErrCompacted):
				return errors.New("mvcc: required revision has been compacted")
			case errors.Is(err, kv.ErrFutureRevision):
				return errors.New("mvcc: required revision is a future revision")
			case err != nil:
				return err
			}
			return printColumns(p, column{"hash", "Hash", "hash", r.Hash, ""},
				column{"hashRevision", "Hash revision", "hash revision", r.HashRevision, ""},
				column{"compactRevision", "Compact revision", "compact revision", r.CompactRevision, ""})
		})
	}
	return cmd
}
