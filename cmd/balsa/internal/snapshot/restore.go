package snapshot

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/backup"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/settings"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// restoreSettings are the settings of a server that say for which member of which new cluster the data folder is
// made.
var restoreSettings = []string{"name", "data-dir", "initial-cluster", "initial-cluster-token",
	"initial-advertise-peer-urls"}

// restoreFlags has the flags of a restore that are no settings of a server.
type restoreFlags struct {
	skipHashCheck, withoutUsers bool
	etcdWAL                     string
}

func snapshotRestoreCommand(a *cli.App) *cobra.Command {
	r := &restoreFlags{}
	cmd := &cobra.Command{
		Use:   "restore FILE|FOLDER",
		Short: "Make a new cluster's data folder of a backup",
		Long: `Make a data folder of a backup, for a member of a new cluster that begins with its
keys and leases. FILE is one that "balsa snapshot save" or etcdctl has saved,
FOLDER the data folder of a stopped server, Balsa's or etcd's.

For a cluster of several run it on each of its servers, with the same FILE and
the same --initial-cluster; or make a cluster of one, and let others join it.
All flags, variables and the configuration file of "balsa server" are read, too:
give the ones that the server will be started with.

The revision is raised, so that clients of the old cluster notice that this is
another one: caches are read anew, as Kubernetes does it. --bump-revision 0
keeps the revisions and the history.`,
		Args: cli.ArgCount(1, 1, "snapshot restore FILE|FOLDER --data-dir FOLDER [flags]"),
		RunE: func(cmd *cobra.Command, args []string) error { return restoreSnapshot(a, cmd, args[0], r) },
	}
	fs := cmd.Flags()
	settings.AddFlags(fs)
	fs.VisitAll(func(f *pflag.Flag) { f.Hidden = !slices.Contains(restoreSettings, f.Name) })
	settings.AddTextFlag(fs, "config-file", "", "file", "the server's configuration file")
	settings.AddTextFlag(fs, "bump-revision", strconv.Itoa(backup.RaiseDefault), "n",
		"by how much the revision is raised; 0 keeps the history")
	settings.AddTextFlag(fs, "mark-compacted", "", "bool", "")
	fs.BoolVar(&r.skipHashCheck, "skip-hash-check", false,
		"take a file without a checksum, as a copy of an etcd's db file is")
	fs.BoolVar(&r.withoutUsers, "without-users", false,
		"leave an etcd's users and roles behind: whoever reaches the cluster may then read and write all")
	fs.StringVar(&r.etcdWAL, "etcd-wal-dir", "", "the log of the etcd whose FOLDER it is, if that had a --wal-dir")
	fs.Uint64("initial-memory-map-size", 0, "") // etcdutl has it for its own database
	for _, name := range []string{"mark-compacted", "initial-memory-map-size"} {
		fs.Lookup(name).Hidden = true
	}
	settings.AddCompletions(cmd)
	return cmd
}

// options returns what the flags ask for.
func (r *restoreFlags) options(fs *pflag.FlagSet) (o backup.RestoreOptions, err error) {
	text, _ := settings.ParseNumber(fs.Lookup("bump-revision").Value.String())
	if o.Raise, err = strconv.ParseInt(text, 10, 64); err != nil || o.Raise < 0 {
		return o, cli.InputError("--bump-revision %q must be a number, by which the revision is raised, or 0", text)
	}
	o.KeepRevisions = o.Raise == 0
	if f := fs.Lookup("mark-compacted"); f.Changed {
		mark, err := settings.ParseBool(f.Value.String())
		if err != nil {
			return o, cli.InputError("--mark-compacted %w", err)
		}
		if mark == strconv.FormatBool(o.KeepRevisions) {
			return o, cli.InputError("--mark-compacted=%s does not go with --bump-revision %d: what is before a "+
				"raised "+
				"revision is compacted, and nothing else is; leave it out", mark, o.Raise)
		}
	}
	return o, nil
}

func restoreSnapshot(a *cli.App, cmd *cobra.Command, source string, r *restoreFlags) error {
	options, err := r.options(cmd.Flags())
	if err != nil {
		return err
	}
	c, warnings, err := settings.Load(a, cmd)
	if err != nil {
		return err
	}
	for _, text := range warnings {
		fmt.Fprintf(a.Stderr, "Warning: %s\n", text)
	}
	if c.HasDataDir() { // with a data folder some settings would mean something else
		return dirInUse(fmt.Errorf("%s is the data folder of a server already, and stays as it is", c.Config.Dir))
	}
	config, err := c.Bootstrap().Founder()
	if err != nil {
		return settings.BootstrapError(err)
	}
	temporary := &tempDir{beside: config.Dir}
	err = withTempDir(cmd.Context(), temporary, func() error {
		return restoreDataDir(a, config, source, r, options, temporary)
	})
	if err != nil {
		return err
	}
	return printNextSteps(a, cmd, c, config)
}

// restoreDataDir makes the data folder of a source.
func restoreDataDir(a *cli.App,
	config balsa.Config, source string, r *restoreFlags, options backup.RestoreOptions, temporary *tempDir,
) error {
	reading := newByteProgress(a, "reading "+source)
	store, info, err := backup.Read(source, backup.Options{WithoutUsers: r.withoutUsers, WAL: r.etcdWAL,
		OpenDisk: temporary.openDisk, Progress: reading.update})
	reading.Clear()
	if err != nil {
		return err
	}
	defer closeStore(store)
	if info.Kind == backup.EtcdFile && !info.Verified && !r.skipHashCheck {
		return cli.InputError("%s has no checksum at its end: if it is a copy of an etcd's db file, add "+
			"--skip-hash-check; if it was saved as a snapshot it is cut off, use another copy", source)
	}
	writing := newByteProgress(a, "writing and reading back "+config.Dir)
	options.Progress, options.OpenDisk = writing.update, temporary.openDisk
	restored, err := backup.Restore(config, store, options)
	writing.Clear()
	if errors.Is(err, balsa.ErrFolderInUse) {
		return dirInUse(err)
	}
	if err != nil {
		return err
	}
	fmt.Fprintf(a.Stdout, "%s has %s, all read back and compared.\n", config.Dir, contentOf(restored))
	return nil
}

func dirInUse(err error) error {
	return cli.InputError("%w: name a new folder with --data-dir, or move that one away", err)
}

// printNextSteps says how to start the cluster.
func printNextSteps(a *cli.App, cmd *cobra.Command, c *settings.Server, config balsa.Config) error {
	line := a.Program + " server"
	cmd.Flags().Visit(func(f *pflag.Flag) {
		isSetting := slices.ContainsFunc(settings.All, func(s settings.Setting) bool { return s.Name == f.Name })
		if isSetting || f.Name == "config-file" {
			line += " --" + f.Name + " " + shellQuote(f.Value.String())
		}
	})
	if f := cmd.Flags(); f.Changed("initial-advertise-peer-urls") && !f.Changed("listen-peer-urls") {
		line += " --listen-peer-urls " + shellQuote(strings.Join(c.PeerURLs, ","))
	}
	fmt.Fprintf(a.Stdout, "Start it with\n  %s\nand the URLs for clients, if they are not this machine's alone.\n",
		line)
	cluster, _, err := balsa.FolderOwner(config.Dir)
	if err != nil || len(config.Members) == 1 {
		return err
	}
	var others []string
	for _, m := range c.Cluster {
		if m.Name != c.Config.Name {
			others = append(others, m.Name)
		}
	}
	fmt.Fprintf(a.Stdout, "Restore %s from the same backup first. Each must say that it is of cluster %x, as %s is, "+
		"or the others refuse it.\n", strings.Join(others, " and "), cluster, c.Config.Name)
	return nil
}

// shellQuote returns a word in the form in which a shell reads it.
func shellQuote(s string) string {
	if s != "" && !strings.ContainsFunc(s, func(r rune) bool {
		return !(r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' ||
			strings.ContainsRune("_-./:,=@%+", r))
	}) {
		return s
	}
	return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
}
