// Package devcluster implements "balsa dev", which runs a local cluster in one process.
package devcluster

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/logging"
	"github.com/balsa-raft/balsa/internal/base/abspath"
	"github.com/balsa-raft/balsa/internal/base/asynclog"
	"github.com/balsa-raft/balsa/internal/base/escape"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/network/endpoint"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/loader"
	"github.com/balsa-raft/balsa/internal/server/memberdir"
	"github.com/balsa-raft/balsa/internal/server/serverlog"
	"github.com/balsa-raft/balsa/internal/server/settings"
)

const (
	nodesMax    = 9
	replicasMax = 10
	// PortStep puts the members on ports 2379, 2479 and 2579, which are easy to remember and usually free if the first
	// one is.
	PortStep = 100
	// clusterToken makes the members' IDs depend only on their names, so that a cluster finds its data again on other
	// ports.
	clusterToken = "balsa-dev"
)

// Cluster is what "balsa dev" runs.
type Cluster struct {
	version       string
	Dir           string
	Nodes         int
	nodesGiven    bool
	replicas      int // they follow the Nodes initial members
	replicasGiven bool
	ClientPort    int
	logLevel      string
	tls           bool
	pageSecret    string // only with tls; regenerated at each start
	found         bool   // the directory holds the cluster of an earlier run
}

// Command returns "balsa dev".
func Command(a *cli.App) *cobra.Command {
	d := &Cluster{version: a.Version}
	cmd := &cobra.Command{
		Use:   "dev",
		Short: "Run a local cluster for development",
		Long: `Run a local cluster for development. The members share one process, but each has
its own data directory, WAL and ports: 2379, 2479 and 2579 for clients, and the
next higher port for peers.

With --replicas, further members r1, r2, ... take the next ports. They serve all
clients, and do not vote. A later run can add more.

The web console is at http://127.0.0.1:2378/, one port below --client-port. If
that port is in use, it takes another one. The command prints the link.

The data is kept between runs. Delete the directory to start from scratch.`,
		Args: cli.ArgCount(0, 0, "dev [flags]"),
		RunE: func(cmd *cobra.Command, _ []string) error {
			d.nodesGiven = cmd.Flags().Changed("nodes")
			d.replicasGiven = cmd.Flags().Changed("replicas")
			logging.IgnoreSIGPIPE()
			ctx, stop := untilHangup(cmd.Context())
			defer stop()
			return runDev(ctx, a, d)
		},
	}
	cmd.Flags().IntVar(&d.Nodes, "nodes", 3, "number of voters")
	cmd.Flags().IntVar(&d.replicas, "replicas", 0, "number of replicas, in addition to the voters")
	cmd.Flags().StringVar(&d.Dir, "data-dir", "balsa-dev", "directory for the data of all members")
	cmd.Flags().IntVar(&d.ClientPort, "client-port", 2379,
		"client port of the first member; each further member adds 100")
	cmd.Flags().BoolVar(&d.tls, "tls", false, "enable TLS, with generated certificates in DATA-DIR/certs")
	cmd.Flags().StringVar(&d.logLevel, "log-level", "",
		"debug, info, warn or error (default: warn on a terminal, else info)")
	return cmd
}

// untilHangup stops the cluster cleanly when its terminal closes, unless it runs under nohup.
func untilHangup(ctx context.Context) (context.Context, context.CancelFunc) {
	if signal.Ignored(syscall.SIGHUP) {
		return context.WithCancel(ctx)
	}
	return signal.NotifyContext(ctx, syscall.SIGHUP)
}

// A member's name is one of these prefixes and a number from 1.
const (
	nodePrefix    = "n"
	replicaPrefix = "r"
)

func (d *Cluster) name(i int) string {
	if i >= d.Nodes {
		return fmt.Sprint(replicaPrefix, i-d.Nodes+1)
	}
	return fmt.Sprint(nodePrefix, i+1)
}

func (d *Cluster) size() int       { return d.Nodes + d.replicas }
func (d *Cluster) id(i int) uint64 { return etcdapi.MemberID([]string{d.name(i)}, clusterToken) }
func (d *Cluster) clientAddress(i int) string {
	return fmt.Sprintf("127.0.0.1:%d", d.ClientPort+PortStep*i)
}
func (d *Cluster) peerAddress(i int) string {
	return fmt.Sprintf("127.0.0.1:%d", d.ClientPort+PortStep*i+1)
}

func (d *Cluster) scheme() string {
	if d.tls {
		return "https"
	}
	return "http"
}

// endpoints lists the client addresses of the running members.
func (d *Cluster) endpoints() string {
	var all []string
	for i := range d.size() {
		if d.removed(d.name(i)) {
			continue
		}
		all = append(all, d.clientAddress(i))
	}
	return strings.Join(all, ",")
}

// Prepare validates the flags, ports and directory before any member starts.
func (d *Cluster) Prepare() error {
	if d.Nodes < 1 || d.Nodes > nodesMax {
		return cli.InputError("--nodes %d: choose 1 to %d; an even number tolerates no more failures than the odd "+
			"number below it",
			d.Nodes,
			nodesMax)
	}
	if d.replicas < 0 || d.replicas > replicasMax {
		return cli.InputError("--replicas %d: choose 0 to %d", d.replicas, replicasMax)
	}
	if d.Dir == "" {
		return cli.InputError("--data-dir must not be empty")
	}
	if err := d.findData(); err != nil {
		return err
	}
	if last := d.ClientPort + PortStep*(d.size()-1) + 1; d.ClientPort < 1 || last > 65535 {
		return cli.InputError("--client-port %d is out of range: all ports, up to the last member's %d, must be "+
			"between 1 and 65535",
			d.ClientPort, last)
	}
	for i := range d.size() {
		for _, address := range []string{d.clientAddress(i), d.peerAddress(i)} {
			l, err := endpoint.FreeOnClose(net.Listen("tcp", address))
			if err != nil {
				return fmt.Errorf("member %s: %w", d.name(i), explainDevPort(err, address))
			}
			l.Close()
		}
	}
	// findData infers the cluster's size from the directories of the last voter and the last replica. Creating them
	// first keeps an interrupted first start from leaving a smaller cluster.
	if err := os.MkdirAll(filepath.Join(d.Dir, d.name(d.Nodes-1)), 0o700); err != nil {
		return err
	}
	return os.MkdirAll(filepath.Join(d.Dir, d.name(d.size()-1)), 0o700)
}

// lastNumber returns the highest number of a member with this prefix that has a directory, or 0.
func (d *Cluster) lastNumber(prefix string, limit int) int {
	for n := limit; n > 0; n-- {
		if info, err := os.Stat(filepath.Join(d.Dir, fmt.Sprint(prefix, n))); err == nil && info.IsDir() {
			return n
		}
	}
	return 0
}

// findData looks for an earlier cluster in the directory, and adopts its size.
func (d *Cluster) findData() error {
	entries, err := os.ReadDir(d.Dir)
	entries = slices.DeleteFunc(entries, func(e os.DirEntry) bool {
		return e.Name() == CertsDir || datadir.IsSystemFile(e.Name())
	})
	if errors.Is(err, os.ErrNotExist) || err == nil && len(entries) == 0 {
		return nil
	}
	if err != nil {
		return err
	}
	members, replicas := d.lastNumber(nodePrefix, nodesMax), d.lastNumber(replicaPrefix, replicasMax)
	switch {
	case members == 0:
		return cli.InputError("%s is not empty and was not created by balsa dev: choose another directory with "+
			"--data-dir",
			d.Dir)
	case d.nodesGiven && members != d.Nodes:
		return cli.InputError("%s holds a cluster of %d: omit --nodes, choose another directory with --data-dir, or "+
			"delete it to start from scratch", d.Dir, members)
	case d.replicasGiven && d.replicas < replicas:
		return cli.InputError(`%s holds a cluster with replicas up to r%d: omit --replicas, and remove any with `+
			`"balsa members remove NAME"`, d.Dir, replicas)
	}
	d.Nodes, d.replicas, d.found = members, max(d.replicas, replicas), true
	return nil
}

// Configs returns the configurations of the members that have not been removed.
func (d *Cluster) Configs(logger *slog.Logger) (configs []*loader.Server) {
	var members []settings.Member
	for i := range d.size() {
		peerURL := d.scheme() + "://" + d.peerAddress(i)
		members = append(members, settings.Member{ID: d.id(i), Name: d.name(i), PeerURLs: []string{peerURL}})
	}
	for i, m := range members {
		if d.removed(m.Name) {
			continue // it stays in the list of initial members
		}
		c := &loader.Server{
			Settings: settings.Settings{
				Name: m.Name, ClusterName: "dev", Version: d.version, Dir: abspath.Of(filepath.Join(d.Dir, m.Name)),
				ListenClients: []string{d.clientAddress(i)}, PeerURLs: m.PeerURLs,
				InitialCluster: members[:d.Nodes], Moved: true,
			},
			Deps: settings.Deps{Seek: d.peerAddresses, Logger: logger.With("member", m.Name)},
		}
		if i >= d.Nodes {
			c.InitialCluster, c.Existing, c.Replica = members, true, true
		}
		c.Place = memberdir.Locate(memberdir.Search{Named: memberdir.NamedDir{Path: c.Dir}})
		loader.UseDiskStore(&c.Settings, &c.Deps, cacheBytes, memtableBytes)
		configs = append(configs, c)
	}
	return configs
}

// Small, because all members share a developer's computer.
const (
	cacheBytes    = 64 << 20
	memtableBytes = 4 << 20
)

// runDev runs the cluster until ctx is done or a member fails.
func runDev(ctx context.Context, a *cli.App, d *Cluster) error {
	interactive := a.IsTerminal(a.Stdout)
	level, err := d.level(interactive)
	if err != nil {
		return err
	}
	if err := d.Prepare(); err != nil {
		return err
	}
	var threshold slog.LevelVar
	threshold.Set(level)
	if interactive {
		// Connection warnings are expected until all members are up.
		threshold.Set(max(level, slog.LevelError))
	}
	logger, flushLog := asynclog.Wrap(serverlog.New(a.Stderr, &threshold, "console"))
	defer flushLog()
	configs := d.Configs(logger)
	if len(configs) == 0 {
		return cli.InputError("%s holds a cluster whose members were all removed: delete it to start from scratch",
			d.Dir)
	}
	if d.tls {
		d.pageSecret = rand.Text()
		if err := d.configureTLS(configs); err != nil {
			return err
		}
	}
	run := newRunning(d, a.Stdout, len(configs))
	defer run.stop()
	if err := run.startAll(ctx, configs); err != nil || ctx.Err() != nil {
		return err // to be stopped before it is ready is no error
	}
	threshold.Set(level)
	page, endPage := d.serveWebUI(run)
	defer endPage()
	ready := []any{"endpoints", d.endpoints(), "data-dir", d.Dir, "page", page}
	if d.tls && page != "" {
		file, err := d.writeLink(page)
		if err != nil {
			logger.Warn("failed to write the link to the web console", "error", err)
		}
		ready = append(ready, "page-link-in", file)
	}
	if interactive {
		printBanner(a, d, run.status(), page)
	} else {
		logger.Info("cluster is ready", ready...)
	}
	if err := run.await(ctx, nil); err != nil {
		return err
	}
	if interactive {
		threshold.Set(slog.LevelError) // connection warnings are expected during shutdown
		fmt.Fprintf(a.Stdout, "\nStopping. The data is kept in %s.\n", d.Dir)
	} else {
		logger.Info("stopping")
	}
	return run.stop()
}

// removed reports whether an earlier run has removed a member.
func (d *Cluster) removed(name string) bool {
	_, err := os.Stat(d.removedMarker(name))
	return err == nil
}

// removedMarker returns the name of the file that marks a member as removed.
func (d *Cluster) removedMarker(name string) string { return filepath.Join(d.Dir, name+".removed") }

// level returns the log level. A terminal gets only warnings and errors.
func (d *Cluster) level(interactive bool) (slog.Level, error) {
	switch {
	case d.logLevel != "":
		level, err := loader.ParseLogLevel(d.logLevel)
		if err != nil {
			return 0, cli.InputError("--log-level %q %w", d.logLevel, err)
		}
		return level, nil
	case interactive:
		return slog.LevelWarn, nil
	}
	return slog.LevelInfo, nil
}

// printBanner prints what is running, and commands to try.
func printBanner(a *cli.App, d *Cluster, status node.Status, page string) {
	dataDir, err := filepath.Abs(d.Dir)
	if err != nil {
		dataDir = d.Dir
	}
	state := "new"
	if d.found {
		state = "from an earlier run"
	}
	w := a.Stdout
	fmt.Fprintf(w, "\nBalsa %s (etcd API %s): development cluster of %d\n\n",
		a.Version, etcdapi.EtcdVersion, 1+strings.Count(d.endpoints(), ","))
	for i := range d.size() {
		if d.removed(d.name(i)) {
			continue
		}
		mark := roleMark(status, balsa.NodeID(d.id(i)))
		fmt.Fprintf(w, "  member  %-4s %s://%s%s\n", d.name(i), d.scheme(), d.clientAddress(i), mark)
	}
	fmt.Fprintf(w, "  data    %s (%s)\n\nTry, in another terminal:\n\n", escape.Line(dataDir), state)
	if d.tls {
		for _, v := range d.Environment() {
			name, value, _ := strings.Cut(v, "=")
			fmt.Fprintf(w, "  export %s=%s\n", name, cli.Quote(value))
		}
	}
	at := ""
	if d.ClientPort != 2379 {
		at = " --endpoints=" + d.endpoints()
	}
	fmt.Fprintf(w, "  %s put%s greeting hello\n", a.Program, at)
	fmt.Fprintf(w, "  %s get%s greeting\n", a.Program, at)
	fmt.Fprintf(w, "  %s status%s\n", a.Program, at)
	fmt.Fprintf(w, "  etcdctl --endpoints=%s get greeting\n\n", d.endpoints())
	if page != "" {
		fmt.Fprintf(w, "Web console and Raft playground:\n\n  %s\n\n", d.link(page))
		if d.tls {
			fmt.Fprint(w, "The console listens on localhost, without TLS. The link grants the same access\n"+
				"as client.key: keep it private.\n\n")
		}
	}
	fmt.Fprintf(w, "Ctrl-C stops the cluster. The data is kept for the next run.\n\n")
}

func roleMark(status node.Status, id balsa.NodeID) string {
	switch {
	case status.Leader == id:
		return "   leader"
	case slices.ContainsFunc(status.Members, func(m node.Member) bool { return m.ID == id && etcdapi.IsReplica(m) }):
		return "   replica"
	}
	return ""
}

func explainDevPort(err error, address string) error {
	if explained := cli.WithHint(err); explained != err {
		return fmt.Errorf("%w with --client-port", explained)
	}
	return fmt.Errorf("cannot listen on %s: %w", address, err)
}
