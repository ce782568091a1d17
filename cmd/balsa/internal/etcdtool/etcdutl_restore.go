package etcdtool

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/newmember"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/snapshot"
	"github.com/balsa-raft/balsa/internal/base/osfile"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/server/etcddata"
	"github.com/balsa-raft/balsa/internal/server/memberdir"
	"github.com/balsa-raft/balsa/internal/server/offline"
	"github.com/balsa-raft/balsa/internal/server/offline/manualrestore"
	"github.com/balsa-raft/balsa/internal/server/offline/restore"
)

// restoreCommand calls snapshot.Restore with etcdutl's defaults.
func (u *etcdutl) restoreCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "restore FILE", Short: "Create a Balsa data directory from a snapshot",
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) != 1 {
				return badArgs("snapshot restore requires exactly one argument")
			}
			return failure(u.restore(cmd.Context(), cmd.LocalFlags(), args[0]))
		},
	}
	fs := cmd.Flags()
	fs.String("data-dir", "", "directory to create (default: NAME.etcd)")
	fs.String("wal-dir", "", "directory of the WAL (default: inside the data directory)")
	fs.String("name", "default", "name of this member")
	fs.String("initial-cluster", "default=http://localhost:2380", "members of the new cluster")
	fs.String("initial-cluster-token", "etcd-cluster", "token of the new cluster")
	fs.String("initial-advertise-peer-urls", "http://localhost:2380", "peer URLs of this member")
	fs.Bool("skip-hash-check", false, "accept a file without a valid checksum, such as member/snap/db")
	fs.Uint64("bump-revision", 0, "least amount to add to the revision; needs --mark-compacted")
	fs.Bool("mark-compacted", false, "compact the history; needs --bump-revision")
	fs.Bool("exact-copy", false, "keep the revisions, their history and the leases, as etcd does")
	fs.Bool("keep-leases", false, "let clients renew the old leases; two of them may then hold one lock")
	fs.Uint64("initial-memory-map-size", 0, "ignored")
	return cmd
}

func (u *etcdutl) restore(ctx context.Context, fs *pflag.FlagSet, path string) error {
	u.namesDir = text(fs, "data-dir") != ""
	if err := u.completeFlags(fs); err != nil {
		return err
	}
	source := offline.SourceOf(path)
	err := u.whenStopped(ctx, func() error { return u.restoreFrom(ctx, fs, source) })
	// Given member/snap/db, Restore also reads a running member. Try that only after the wait, or the last writes of a
	// server that is stopping would be lost.
	mayReadLiveCopy := errors.Is(err, balsa.ErrLocked) && source != path
	if mayReadLiveCopy && ctx.Err() == nil {
		err = u.restoreFrom(ctx, fs, path)
	}
	if err == nil || ctx.Err() != nil {
		return err
	}
	mismatch, hasWrongChecksum := errors.AsType[*etcddata.ChecksumError](err)
	if hasWrongChecksum && isOn(fs, "skip-hash-check") {
		u.app.ToolLog("warn", "restoring a snapshot with a wrong checksum", err)
		return u.restoreWithoutChecksum(ctx, fs, source, mismatch.DBBytes)
	}
	return restoreError(fs, source, err)
}

// restoreFrom makes one attempt, and logs its result.
func (u *etcdutl) restoreFrom(ctx context.Context, fs *pflag.FlagSet, source string) error {
	bump, err := newmember.ParseBump(text(fs, "bump-revision"))
	if err != nil {
		return err
	}
	options := restore.Options{Continuation: restore.Continuation{
		Raise: bump, KeepLeases: isOn(fs, "keep-leases"), IsExactCopy: isOn(fs, "exact-copy"),
	}}
	app := *u.app
	app.Stdout = io.Discard
	app.Stderr = logWriter{u.app, "info"}
	app.Environ = u.environWithoutEtcd
	member, err := newmember.Load(&app, logWriter{u.app, "warn"}, serverFlagsOf(fs), options)
	if err != nil {
		return err
	}
	from := manualrestore.Snapshot{Path: source, SkipHashCheck: isOn(fs, "skip-hash-check")}
	if _, err := snapshot.Restore(ctx, &app, member, from); err != nil {
		return err
	}
	u.logRestore(fs, member.Config.Dir)
	return nil
}

// environWithoutEtcd omits the server's variables, which etcdutl ignores, such as ETCD_DATA_DIR in its container.
func (u *etcdutl) environWithoutEtcd() []string {
	isEtcds := func(pair string) bool { return strings.HasPrefix(pair, "ETCD_") }
	return slices.DeleteFunc(slices.Clone(u.app.Environ()), isEtcds)
}

// restoreWithoutChecksum restores a copy of the first dbBytes of a file. etcd's own "etcdutl hashkv" invalidates the
// checksum of an intact file.
func (u *etcdutl) restoreWithoutChecksum(ctx context.Context, fs *pflag.FlagSet, path string, dbBytes int64) error {
	original, err := os.Open(path)
	if err != nil {
		return err
	}
	defer original.Close()
	db, err := os.CreateTemp("", "balsa-temporary-*")
	if err != nil {
		return fmt.Errorf("%v: set TMPDIR to a writable directory, for a copy of the file without its checksum", err)
	}
	defer osfile.Remove(db.Name())
	_, err = io.CopyN(db, original, dbBytes)
	if err := errors.Join(err, db.Close()); err != nil {
		return err
	}
	return u.restoreFrom(ctx, fs, db.Name())
}

func (u *etcdutl) logRestore(fs *pflag.FlagSet, dir string) {
	u.app.ToolLog("info", "restored snapshot into "+dir, nil)
	for _, flag := range []string{
		"name", "initial-cluster", "initial-cluster-token", "initial-advertise-peer-urls", "wal-dir", "config-file",
	} {
		u.warnOfIgnoredVariable(fs, flag)
	}
	if other := u.app.Getenv("ETCD_DATA_DIR"); other != "" && !datadir.IsSameDir(dir, other) {
		u.app.ToolLog("warn", fmt.Sprintf("ignored ETCD_DATA_DIR: a server in %s will not have the restored data; "+
			"move it there from %s, or restore with --data-dir %[1]s", other, dir), nil)
		u.noteRestore(other, dir)
	}
}

// warnOfIgnoredVariable reports an ETCD_ variable with which balsa would have restored another member.
func (u *etcdutl) warnOfIgnoredVariable(fs *pflag.FlagSet, flag string) {
	variable := "ETCD_" + strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))
	value := u.app.Getenv(variable)
	isUsed := fs.Lookup(flag) != nil && text(fs, flag) == value
	if value != "" && !isUsed {
		u.app.ToolLog("warn", fmt.Sprintf("ignored %s: if the restored member needs it, restore again with --%s %s",
			variable, flag, value), nil)
	}
}

// noteRestore keeps a server from starting empty in dataDir, if the restore in dir may have been meant for it.
func (u *etcdutl) noteRestore(dataDir, dir string) {
	if u.namesDir {
		return
	}
	if err := memberdir.NoteRestore(dataDir, dir); err != nil {
		u.app.ToolLog("warn", "failed to leave a note for the server, which may start empty in "+dataDir, err)
	}
}

// logWriter turns each write into a line of the log.
type logWriter struct {
	app   *cli.App
	level string
}

func (w logWriter) Write(b []byte) (int, error) {
	if line := strings.TrimSpace(string(b)); line != "" {
		w.app.ToolLog(w.level, line, nil)
	}
	return len(b), nil
}
