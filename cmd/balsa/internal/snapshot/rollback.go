package snapshot

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/serverflags"
	"github.com/balsa-raft/balsa/internal/base/escape"
	"github.com/balsa-raft/balsa/internal/base/osfile"
	"github.com/balsa-raft/balsa/internal/base/shell"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/network/transport"
	"github.com/balsa-raft/balsa/internal/recovery"
	"github.com/balsa-raft/balsa/internal/server/etcddata"
	"github.com/balsa-raft/balsa/internal/server/loader"
	"github.com/balsa-raft/balsa/internal/server/memberdir"
	"github.com/balsa-raft/balsa/internal/server/offline"
	"github.com/balsa-raft/balsa/internal/server/offline/backup"
	"github.com/balsa-raft/balsa/internal/server/settings"
	"github.com/balsa-raft/balsa/internal/server/start/migration"
	"github.com/balsa-raft/balsa/internal/server/start/starter"
	"github.com/balsa-raft/balsa/internal/store/kv"
	"github.com/balsa-raft/balsa/internal/store/revclock"
	"github.com/balsa-raft/balsa/vfs"
)

// RollbackCommand returns "balsa migrate rollback".
func RollbackCommand(a *cli.App) *cobra.Command {
	r := &rollback{App: a}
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
			if err := r.loadSettings(args); err != nil {
				return err
			}
			return cli.WithExitCode(r.run(cmd.Context()))
		},
	}
	cmd.Flags().String("config-file", "", "the member's configuration file, or its environment file")
	cmd.Flags().String("data-dir", "", "the member's data directory")
	cmd.Flags().String("wal-dir", "", "etcd's --wal-dir, if it has one")
	cmd.Flags().StringVar(&r.from, "from", "", "use this snapshot `file` on all hosts, and --initial-cluster")
	cmd.Flags().BoolVar(&r.keepLeases, "keep-leases", false, "with --from: "+keepLeasesUsage)
	cmd.Flags().Int64Var(&r.bump, "bump-revision", revclock.Margin, "what to add to the revision")
	cmd.Flags().StringVar(&r.etcdutl, "etcdutl", "etcdutl", "`path` of the etcdutl of the etcd that is to run")
	return cmd
}

// defaultPeerURL is etcd's default for --initial-advertise-peer-urls.
const defaultPeerURL = "http://localhost:2380"

type rollback struct {
	*cli.App
	server        *loader.Server
	from, etcdutl string
	keepLeases    bool
	bump          int64
	reached       int64 // the directory's revision, if it is readable
}

// etcdMember is a member in the form that etcdutl needs.
type etcdMember struct {
	name string
	urls []string
}

// initialCluster returns the elements of --initial-cluster, in the same order on every host.
func initialCluster(all []etcdMember) (cluster []string) {
	for _, m := range all {
		for _, url := range m.urls {
			cluster = append(cluster, m.name+"="+url)
		}
	}
	slices.Sort(cluster)
	return cluster
}

func (r *rollback) loadSettings(args []string) error {
	in, err := serverflags.MemberInput(r.App, args)
	if err != nil {
		return err
	}
	in.Offline = true // or commandFrom would need the certificates
	r.server, _, err = starter.Load(in)
	if err != nil {
		return cli.WithExitCode(err)
	}
	if len(r.server.PeerURLs) == 0 { // Load drops the default for a member with data
		r.server.PeerURLs = []string{defaultPeerURL}
	}
	return nil
}

func (r *rollback) run(ctx context.Context) error {
	dir := r.server.Dir
	state, err := memberdir.Inspect(dir, r.server.Place.EtcdWAL)
	switch {
	case err != nil:
		return err
	case state.Kind == datadir.Empty && r.from == "":
		return cli.InputError("%s has no data of a member: pass the member's --data-dir, or --from", dir)
	case datadir.IsNested(vfs.OS(), dir) && state.Dir == dir && state.BlocksEtcd:
		return cli.InputError("%s is the member/ of a data directory: pass its parent, as etcd needs it", dir)
	case r.bump <= 0:
		return cli.InputError("--bump-revision must be positive")
	case state.Kind == datadir.Empty, state.Kind == datadir.Etcd, state.Kind == datadir.RollingBack:
		if etcd, err := etcddata.OpenDir(dir, r.server.Place.EtcdWAL); err == nil {
			r.reached = etcd.Revision
			etcd.Close()
		}
		return r.install(ctx, nil, state)
	}
	return withDataDir(ctx, r.App, dir, dir, func(d *offline.Dir) error { return r.install(ctx, d, state) })
}

// install replaces the data directory with etcd's. d is the locked directory, or nil if it has no Balsa member.
func (r *rollback) install(ctx context.Context, d *offline.Dir, state datadir.State) error {
	var report recovery.Report
	var s *offline.Salvaged
	var err error
	if d != nil {
		if report, s, err = d.Read(); s != nil {
			defer s.Close()
			r.reached, _ = s.Store.Revision()
		}
	}
	var build func(dir string) (string, error)
	// A quorum with identical data has every acknowledged write, but only if none of its members has lost data.
	isUsable := state.Kind == datadir.Usable || state.Kind == datadir.Pending || state.Kind == datadir.Moving
	switch intact := err == nil && isUsable && !state.Replacing; {
	case r.from != "":
		var whole *kv.Store
		if intact && s != nil && hasEveryWrite(report) {
			whole = s.Store
		}
		build = func(dir string) (string, error) { return r.buildFromFile(ctx, dir, report, whole) }
	case d == nil, intact && report.Migrated: // it has never served as Balsa
	case intact && s != nil && len(s.Losses.Summary()) == 0:
		build = func(dir string) (string, error) { return r.buildFromMember(ctx, dir, report, s.Store) }
	default:
		return errors.Join(err, cli.InputError("%s may lack acknowledged writes: save another member's data with "+
			`"balsa data salvage", and pass that file in --from on all hosts`, state.Dir))
	}
	result, err := migration.RollBack(r.server.Dir, r.server.Place.EtcdWAL, build)
	if err == nil {
		err = offline.RestoreOwner(r.server.Dir, r.server.Place.EtcdWAL)
	}
	if err == nil {
		fmt.Fprintf(r.Stdout, "%s\nStart etcd once all hosts are rolled back.\n", escape.Lines(result))
	}
	return err
}

func (r *rollback) buildFromMember(ctx context.Context, dir string, of recovery.Report, s *kv.Store) (string, error) {
	secure := len(r.server.PeerURLs) > 0 && strings.HasPrefix(r.server.PeerURLs[0], "https")
	var self etcdMember
	var all []etcdMember
	for _, m := range of.Groups[0].Members {
		if len(m.PeerURLs) == 0 { // a member publishes them only if it has several
			m.PeerURLs = []string{transport.URLOf(m.Address, secure)}
		}
		if member := (etcdMember{m.NameOrID(), m.PeerURLs}); m.Voter {
			if all = append(all, member); m.ID == of.Member {
				self = member
			}
		}
	}
	// The directory has addresses, but does not say whether they have TLS.
	if !slices.ContainsFunc(self.urls, func(u string) bool { return slices.Contains(r.server.PeerURLs, u) }) &&
		self.name != "" {
		return "", cli.InputError(`pass this member's flags after "--", with --initial-advertise-peer-urls %s or the `+
			"same with https", shell.Quote(self.urls[0]))
	}
	result, err := r.build(ctx, dir, s, false, self, all)
	return result + "\n" + r.adviseOnTokens(of.Groups[0].Last, self, all), err
}

// adviseOnTokens prints the end of the log, because the revision does not show changes to users and leases.
func (r *rollback) adviseOnTokens(last recovery.Position, self etcdMember, all []etcdMember) string {
	const file = "newest.db"
	old := shell.Path(filepath.Join(r.server.Dir, migration.FormerFiles))
	return "They differ if a member lagged, or if a lease expired between the stops of two members. In that case, " +
		"do not start etcd yet:\n" + shell.Steps(
		fmt.Sprintf("Choose the host with the highest term, and then index. This one has %v.", last),
		shell.Step("Only on that host, save its data", r.Program+" data salvage "+old+" "+file),
		"Copy "+file+" to all other hosts. Do not restore it with \"snapshot restore\", which is for Balsa.",
		shell.Step("On every host, run the command that it has printed here", r.commandFrom(file, self, all)),
		"Check that the new tokens match.")
}

// commandFrom returns the command that rolls this member back again, from a file. It lists the current members: the
// member's own --initial-cluster may be outdated. The newest directory has every write, so its leases can stay.
func (r *rollback) commandFrom(file string, self etcdMember, all []etcdMember) string {
	words := []string{
		r.Program, "migrate rollback --from", file, "--keep-leases", "--bump-revision", fmt.Sprint(2 * r.bump),
		"--etcdutl", shell.Quote(r.etcdutl), "--data-dir", shell.Path(r.server.Dir),
	}
	if wal := r.server.Place.EtcdWAL; wal != "" {
		words = append(words, "--wal-dir", shell.Path(wal))
	}
	return strings.Join(append(words, "-- --name", shell.Quote(self.name),
		"--initial-advertise-peer-urls", shell.Quote(strings.Join(self.urls, ",")),
		"--initial-cluster", shell.Quote(strings.Join(initialCluster(all), ","))), " ")
}

// defaultCluster returns the --initial-cluster of a sole member at the default URL, which never had to set it.
func defaultCluster(name string, of recovery.Report) []settings.Member {
	isSole := len(of.Groups) > 0 && len(of.Groups[0].Members) == 1
	if !isSole || of.Groups[0].Members[0].Address != transport.AddressOf(defaultPeerURL) {
		return nil
	}
	return []settings.Member{{Name: name, PeerURLs: []string{defaultPeerURL}}}
}

// buildFromFile takes in whole the member's own state if that has every acknowledged write, and otherwise nil.
func (r *rollback) buildFromFile(
	ctx context.Context, dir string, of recovery.Report, whole *kv.Store,
) (result string, err error) {
	start := r.server.Settings
	start.Existing, start.JoinEndpoints = false, nil
	if len(start.InitialCluster) == 0 {
		start.InitialCluster = defaultCluster(start.Name, of)
	}
	if err := start.CheckInitialCluster(); err != nil || len(start.InitialCluster) == 0 {
		return "", cli.InputError("--from needs --name, --initial-advertise-peer-urls, and all members in " +
			`--initial-cluster, after "--"`)
	}
	var all []etcdMember
	for _, m := range start.InitialCluster {
		all = append(all, etcdMember{m.Name, m.PeerURLs})
	}
	self := all[slices.IndexFunc(all, func(m etcdMember) bool { return m.name == start.Name })]
	err = WithStore(ctx, func(open backup.OpenDisk) (*kv.Store, error) {
		store, info, err := backup.Read(r.from, backup.Options{OpenDisk: open, SkipHash: true, SkipHistory: true})
		WarnOfDoubts(r.App, r.from, info)
		return store, err
	}, func(store *kv.Store) (err error) {
		// With several hosts, only the file and the flags may decide: a lagging member would get other data.
		losesNothing := len(all) == 1 && whole != nil && hasSameLeases(store, whole)
		result, err = r.build(ctx, dir, store, !losesNothing && !r.keepLeases, self, all)
		return err
	})
	return result, err
}

// build has etcdutl create a data directory, in the format of its own version.
func (r *rollback) build(
	ctx context.Context, dir string, store *kv.Store, endsLeases bool, self etcdMember, all []etcdMember,
) (string, error) {
	if self.name == "" {
		return "", cli.InputError("this member is no voter: roll back the others, and add it to etcd as a new member")
	}
	if _, err := exec.LookPath(r.etcdutl); err != nil {
		return "", cli.InputError("%w: install etcd's tools, or set --etcdutl (for etcd 3.4, to its etcdctl)", err)
	}
	store.Detach()
	raise := store.Raise
	if endsLeases {
		raise = func(by int64) error { return store.RequireNewHistory(by, true) }
	}
	if err := raise(r.bump); err != nil {
		return "", err
	}
	revision, _ := store.Revision()
	if revision <= r.reached { // watchers would miss writes
		return "", cli.InputError("etcd would start at revision %d, but this member has reached %d: raise "+
			"--bump-revision on all hosts", revision, r.reached)
	}
	file, restored := filepath.Join(dir, "snapshot.db"), filepath.Join(dir, "restored")
	ended, err := writeForEtcd(store, file)
	if err != nil {
		return "", err
	}
	cluster := initialCluster(all)
	sum := sha256.New()
	write, err := store.Snapshot() // its bytes depend only on the state
	if fmt.Fprintln(sum, cluster); err != nil {
		return "", err
	} else if err := write(sum); err != nil {
		return "", err
	}
	token := fmt.Sprintf("%x", sum.Sum(nil)[:8])
	output, err := exec.CommandContext(ctx, r.etcdutl, "snapshot", "restore", file, "--data-dir", restored,
		"--name", self.name, "--initial-advertise-peer-urls", strings.Join(self.urls, ","),
		"--initial-cluster", strings.Join(cluster, ","), "--initial-cluster-token", token).CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("%s: %w\n%s", r.etcdutl, err, output)
	}
	if !etcddata.IsDir(restored) {
		return "", cli.InputError("%s has not created etcd's files, and may be a link to Balsa: pass etcd's own "+
			"program in --etcdutl", r.etcdutl)
	}
	result := fmt.Sprintf("etcd starts at revision %d, with the token %s. All hosts must print the same token.",
		revision, token)
	if ended > 0 {
		result += fmt.Sprintf("\nLeases that have ended: %d. Clients may have seen newer data, so they cannot renew "+
			"them, and their keys expire after one TTL.", ended)
	}
	member := filepath.Join(dir, datadir.EtcdDir)
	return result, errors.Join(osfile.Rename(filepath.Join(restored, datadir.EtcdDir), member), osfile.Remove(file),
		vfs.OS().SyncDir(etcddata.SnapDir(dir)), vfs.OS().SyncDir(member))
}
