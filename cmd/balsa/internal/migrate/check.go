package migrate

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/serverflags"
	"github.com/balsa-raft/balsa/internal/base/escape"
	"github.com/balsa-raft/balsa/internal/server/loader"
	"github.com/balsa-raft/balsa/internal/server/start/migration/precheck"
	"github.com/balsa-raft/balsa/internal/server/start/starter"
)

func checkCommand(a *cli.App) *cobra.Command {
	c := &client.Client{Hint: "pass a client URL of the running etcd in --endpoints"}
	var configFile string
	cmd := &cobra.Command{
		Use:   "check [flags] [-- ETCD-FLAGS]",
		Short: "Check whether a running etcd cluster can be migrated",
		Long: `Report what blocks the migration of a running etcd cluster, what will differ or
be left behind, the order in which to restart the members as Balsa, and an
estimate of the write pause. The command changes nothing and reads no v3 keys.
If authentication is enabled, log in as a user with the root role.

Run it on each host, as root or as etcd's user, to check that member's settings,
data directory and permissions too. Pass its flags after "--", or --config-file
with its YAML file or an environment file such as /etc/default/etcd. The ETCD_
and BALSA_ variables of the environment are then included.

Exit codes: 0 nothing blocks the migration, 1 something does, 2 etcd is
unreachable.`,
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 && cmd.ArgsLenAtDash() != 0 {
				return cli.InputError("usage: balsa migrate check [flags] [-- ETCD-FLAGS]")
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			if c.Format != "simple" && c.Format != "json" {
				return cli.InputError("--write-out %q: choose simple or json", c.Format)
			}
			state, err := inspect(cmd.Context(), c)
			if err != nil {
				return err
			}
			var load precheck.Load
			if configFile != "" || cmd.ArgsLenAtDash() == 0 {
				load = func() (*loader.Server, []string, error) { return loadMember(a, memberArgs(configFile, args)) }
			}
			return printReport(client.NewPrinter(a, c), precheck.Run(state, load))
		},
	}
	cmd.Flags().StringVar(&configFile, "config-file", "", "the member's configuration file, or its environment file")
	client.AddFlags(a, cmd, c)
	cmd.Flag("write-out").Usage = "output format: simple or json"
	return cmd
}

func memberArgs(configFile string, args []string) []string {
	if len(args) > 0 && !strings.HasPrefix(args[0], "-") {
		args = args[1:] // a pasted command line starts with the program
	}
	if configFile != "" {
		args = append([]string{"--config-file=" + configFile}, args...)
	}
	return args
}

// loadMember loads etcd's settings as "balsa server" would.
func loadMember(a *cli.App, args []string) (_ *loader.Server, warnings []string, _ error) {
	in, err := serverflags.MemberInput(a, args)
	if err != nil {
		return nil, nil, err
	}
	exportCloudVariables(in.Environ)
	return starter.Load(in)
}

// exportCloudVariables applies the AWS_ variables of an environment file, which the S3 client reads from the process.
func exportCloudVariables(environ []string) {
	for _, pair := range environ {
		if name, value, _ := strings.Cut(pair, "="); strings.HasPrefix(name, "AWS_") {
			_ = os.Setenv(name, value) // the check then reports the missing credentials
		}
	}
}

// printReport writes the report, and returns an error if something blocks the migration.
func printReport(p *client.Printer, r *precheck.Report) error {
	if p.Format != "json" {
		printText(p.W, r)
	} else if err := p.JSON(r); err != nil {
		return err
	}
	if len(r.Blockers) > 0 {
		return errors.New("the cluster is not ready to migrate: resolve the blockers, and check again")
	}
	return nil
}

func printText(w io.Writer, r *precheck.Report) {
	section := func(title string, all []precheck.Finding) {
		if len(all) == 0 {
			return
		}
		fmt.Fprintf(w, "%s:\n", title)
		for _, f := range all {
			fmt.Fprintf(w, "  - %s\n", escape.Lines(f.Message))
		}
		fmt.Fprintln(w)
	}
	section("Blockers", r.Blockers)
	section("Notes", r.Notes)
	if len(r.Blockers) > 0 {
		return
	}
	fmt.Fprintln(w, "Restart the members as Balsa in this order:")
	for i, s := range r.Order {
		fmt.Fprintf(w, "  %d. %s (%s, etcd %s)", i+1, escape.Line(s.Name), s.Role, escape.Line(s.Version))
		if s.Deciding {
			fmt.Fprint(w, ": writes pause when this member stops")
		}
		fmt.Fprintln(w)
	}
	fmt.Fprintf(w, "\nFree disk space needed on each member: about %s\n", humanize.IBytes(r.DiskBytes))
	if r.PrepareSeconds > 0 {
		fmt.Fprintf(w, "Time for the first voter to convert its data, before you stop the next: about %d s\n",
			r.PrepareSeconds)
	}
	fmt.Fprintf(w, "Estimated write pause: about %d s, plus the time to restart the process\n", r.PauseSeconds)
	if r.PrepareSeconds > 0 {
		fmt.Fprintln(w, "The pause grows with the writes since the first restart. After it, requests to the\n"+
			"remaining etcd members time out: restart those without delay.")
	}
	fmt.Fprintln(w, "\nNothing blocks the migration.")
}
