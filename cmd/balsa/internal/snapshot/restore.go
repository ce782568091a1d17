package snapshot

import (
	"context"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/newmember"
	"github.com/balsa-raft/balsa/internal/base/escape"
	"github.com/balsa-raft/balsa/internal/base/remedy"
	"github.com/balsa-raft/balsa/internal/server/offline/archives"
	"github.com/balsa-raft/balsa/internal/server/offline/manualrestore"
)

func restoreCommand(a *cli.App) *cobra.Command {
	var flags newmember.Flags
	var from manualrestore.Snapshot
	cmd := &cobra.Command{
		Use:   "restore FILE|DIR",
		Short: "Restore a backup into the data directory of a new cluster",
		Long: `Create the data directory for a member of a new cluster from a backup. FILE is a
snapshot from "balsa snapshot save" or etcdctl; DIR is the data directory of a
stopped Balsa or etcd server. For a copy of a running member, the command
restores the newest consistent state.

For several members, run the command on each host with the same FILE and the
same --initial-cluster, or restore one member and let the others join it. The
command reads the flags, variables and configuration file of "balsa server":
pass the ones that the server will start with.

` + newmember.Help,
		Args: cli.ArgCount(1, 1, "snapshot restore FILE|DIR --data-dir DIR [flags]"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if from.Path = args[0]; strings.Contains(from.Path, "://") {
				return cli.InputError(`snapshot restore takes a file or a directory: for a URL, use "%s backup `+
					`restore"`, a.Program)
			}
			member, err := flags.Load(a, cmd)
			if err != nil {
				return err
			}
			restored, err := Restore(cmd.Context(), a, member, from)
			if err != nil {
				return err
			}
			same, how := remedy.Args{Flags: strings.Join(member.SameStateFlags(restored), " ")}, "from the same backup"
			if same.Flags != "" {
				how += ", with {command},"
			}
			member.PrintNextSteps(cmd, restored, same.Do(remedy.RestoreOthers, how))
			return nil
		},
	}
	flags.Register(cmd)
	fs := cmd.Flags()
	fs.BoolVar(&from.SkipHashCheck, "skip-hash-check", false,
		"accept a file without a checksum, such as a copy of etcd's db file")
	fs.StringVar(&from.EtcdWAL, "etcd-wal-dir", "", "WAL directory of the etcd in DIR, if it used --wal-dir")
	return cmd
}

// Restore calls manualrestore.FromSnapshot, and prints its result. It is "snapshot restore" for balsa, etcdutl and
// etcdctl.
func Restore(
	ctx context.Context, a *cli.App, m *newmember.Member, from manualrestore.Snapshot,
) (manualrestore.Restored, error) {
	restored, err := manualrestore.FromSnapshot(ctx, m.Env, m.Target, from)
	if err != nil {
		return restored, err
	}
	m.PrintRestored(restored)
	printSource(a, m, restored.Source, restored.SourceRevision())
	if restored.ArchiveMayHaveWrites {
		warnOfArchivedWrites(ctx, m, from.Path, restored.SourceRevision())
	}
	return restored, nil
}

// printSource says which revision of a data directory was restored. etcdutl logs only the standard error.
func printSource(a *cli.App, m *newmember.Member, s manualrestore.Source, revision int64) {
	for _, doubt := range s.Doubts {
		m.Env.Warnf("%s.", doubt)
	}
	if s.LiveCopy != "" {
		m.Env.Warnf("restored revision %d of %s: %s", revision, s.Path, s.LiveCopy)
	} else if info, err := os.Stat(s.Path); err == nil && info.IsDir() {
		cli.Linef(a.Stderr, "Restored revision %d of %s.", revision, s.Path)
	}
	for _, warning := range s.LogWarnings {
		m.Env.Warnf("%s", warning)
	}
}

// warnOfArchivedWrites compares the source of a restore, which has this revision, with the archive's current history.
func warnOfArchivedWrites(ctx context.Context, m *newmember.Member, source string, revision int64) {
	archived, err := archives.NewestRevision(ctx, m.Env, m.BackupURL)
	if err != nil {
		m.Env.Warnf("cannot tell whether the archive has writes that %s lacks: %v", source, err)
		return
	}
	fmt.Fprintf(m.Warnings, "Warning: %s To see what the archive can restore, run:\n  %s backup list %s\n",
		describeSourceLoss(escape.Line(source), revision, archived), m.Env.Program, cli.Quote(m.BackupURL))
}

// describeSourceLoss never says that nothing is lost: only a position in the archived log could show that.
func describeSourceLoss(source string, revision, archived int64) string {
	if archived > revision {
		return fmt.Sprintf("the archive has revision %d, and %s only %d. The restored cluster lacks any writes in "+
			"between.", archived, source, revision)
	}
	return fmt.Sprintf("cannot tell whether the archive, at revision %d, has writes that %s, at revision %d, lacks: "+
		"changes of leases, users and roles have no revision.", archived, source, revision)
}
