package migrate

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/offlinecli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/serverflags"
	"github.com/balsa-raft/balsa/internal/base/escape"
	"github.com/balsa-raft/balsa/internal/server/loader"
	"github.com/balsa-raft/balsa/internal/server/offline/backup"
	"github.com/balsa-raft/balsa/internal/server/start/migration/rollback"
	"github.com/balsa-raft/balsa/internal/server/start/starter"
	"github.com/balsa-raft/balsa/internal/store/revclock"
)

func rollbackCommand(a *cli.App) *cobra.Command {
	var o rollback.Options
	cmd := &cobra.Command{
		Use:   "rollback [flags] [-- ETCD-FLAGS]",
		Short: "Turn a stopped member's data directory into etcd's",
		Long: `Turn a stopped member's data directory into etcd's. Stop the clients and all
members, run this on each host with the member's flags, and start etcd.

All writes are kept, and the revision is raised, so that clients list again.
The etcd cluster gets a new ID, which follows from its data. So it rejects a
member that has missed the rollback, or has other data. A member that has never
served as Balsa gets etcd's own files back. Nothing is deleted.

With --from, the writes after the file are lost. So its leases end, as after a
restore, and their keys expire after one TTL.`,
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 && cmd.ArgsLenAtDash() != 0 {
				return cli.InputError("usage: balsa migrate rollback [flags] [-- ETCD-FLAGS]")
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 && !strings.HasPrefix(args[0], "-") {
				args = args[1:] // a pasted command line starts with the program
			}
			for _, name := range []string{"config-file", "data-dir", "wal-dir"} {
				if f := cmd.Flag(name); f.Changed {
					args = append(args, "--"+name+"="+f.Value.String())
				}
			}
			server, err := loadStopped(a, args)
			if err != nil {
				return err
			}
			o.Settings, o.EtcdWAL = server.Settings, server.Place.EtcdWAL
			o.OnRead = func(info backup.Info) { offlinecli.WarnOfDoubts(a, o.From, info) }
			o.OnDone = func(result string) {
				fmt.Fprintf(a.Stdout, "%s\nStart etcd once all hosts are rolled back.\n", escape.Lines(result))
			}
			return cli.WithExitCode(rollback.Run(cmd.Context(), offlinecli.Env(a), o))
		},
	}
	cmd.Flags().String("config-file", "", "the member's configuration file, or its environment file")
	cmd.Flags().String("data-dir", "", "the member's data directory")
	cmd.Flags().String("wal-dir", "", "etcd's --wal-dir, if it has one")
	cmd.Flags().StringVar(&o.From, "from", "", "use this snapshot `file` on all hosts, and --initial-cluster")
	cmd.Flags().BoolVar(&o.KeepLeases, "keep-leases", false, "with --from: "+offlinecli.KeepLeasesUsage)
	cmd.Flags().Int64Var(&o.Bump, "bump-revision", revclock.Margin, "what to add to the revision")
	cmd.Flags().StringVar(&o.Etcdutl, "etcdutl", "etcdutl", "`path` of the etcdutl of the etcd that is to run")
	return cmd
}

func loadStopped(a *cli.App, args []string) (*loader.Server, error) {
	in, err := serverflags.MemberInput(a, args)
	if err != nil {
		return nil, err
	}
	in.Offline = true // or the command that a rollback prints would need the certificates
	server, _, err := starter.Load(in)
	if err != nil {
		return nil, cli.WithExitCode(err)
	}
	return server, nil
}
