package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/server"
	"github.com/balsa-raft/balsa/server/bootstrap"
	"github.com/balsa-raft/balsa/transport"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

func (a *app) serverCommand() *cobra.Command {
	var showVersion bool
	cmd := &cobra.Command{
		Use:   "server",
		Short: "Run one member of a cluster",
		Long: `Run one member of a cluster. The flags are etcd's; each can also be given as
BALSA_NAME or ETCD_NAME in the environment, or in a configuration file under
its own name. A flag wins over the environment, that over the file, but neither
a flag nor an ETCD_ variable may weaken the file. "balsa config check" shows
what comes out, docs/reference/settings.md has all of it.

--initial-cluster begins a cluster; all its members are started with the same.
--join adds this server to a cluster that runs. To start a server again, give
the same flags again: its data folder knows who it is.

If the disk is full the server waits, and goes on by itself when there is room.

Exit codes: 1 something failed, 2 no server of the cluster could be reached,
3 a setting is wrong, 20 this server was removed from the cluster, 21 its data
folder was lost. After 20 and 21 a start with the same flags ends in the same
way until somebody has done what the error says.`,
		Args: argCount(0, 0, "server [flags]"),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if showVersion {
				a.printVersion()
				return nil
			}
			c, warnings, err := a.readSettings(cmd)
			if err != nil {
				return err
			}
			return a.runServer(cmd.Context(), c, warnings)
		},
	}
	addSettings(cmd.Flags())
	addText(cmd.Flags(), "config-file", "", "file", "a configuration file in etcd's format")
	cmd.Flags().BoolVar(&showVersion, "version", false, "print the version and exit")
	cmd.Flags().SortFlags = false
	showGroups(cmd)
	completeSettings(cmd)
	return cmd
}

// reading is the result of reading all settings, from flags, environment and file.
type reading struct {
	settings *serverSettings
	values   map[string]given // by the name of the setting, in the spelling that its kind has parsed
	warnings []string
	errs     []error // each is a reason why the server would not start
}

func (r *reading) fail(err error) {
	if err != nil {
		r.errs = append(r.errs, err)
	}
}

// readSettings reads the configuration from flags, environment and file. If something is wrong with it, it returns
// the first error.
func (a *app) readSettings(cmd *cobra.Command) (*serverSettings, []string, error) {
	r := a.read(cmd.Flags(), cmd.Flag("config-file").Value.String())
	if len(r.errs) > 0 {
		return nil, nil, r.errs[0]
	}
	return r.settings, r.warnings, nil
}

// read reads all settings, and collects everything that is wrong with them.
func (a *app) read(fs *pflag.FlagSet, path string) *reading {
	r := &reading{settings: &serverSettings{config: server.Config{Version: version}, joinUser: a.loginOfServer()}}
	path = cmp.Or(path, a.getenv("BALSA_CONFIG_FILE"), a.getenv("ETCD_CONFIG_FILE"))
	var file map[string]given
	if path != "" {
		var known []string
		for _, s := range settings {
			known = append(known, s.name)
		}
		var err error
		file, err = readConfigFile(path, known)
		r.fail(err)
	}
	r.resolve(fs, a.environ(), file, path != "")
	r.settings.etcdDirs = findEtcdDirs(r.values, file, a.getenv, path != "")
	if path != "" && len(file) == 0 && len(r.errs) == 0 { // an export that has failed leaves such a file
		r.warnings = append(r.warnings, fmt.Sprintf("--config-file %s sets nothing", path))
	}
	warnings, errs := checkEtcdFlags(r.values)
	r.warnings, r.errs = append(r.warnings, warnings...), append(r.errs, errs...)
	r.fail(checkFolder(fs, a.environ(), file))
	r.apply()
	if len(r.errs) == 0 { // otherwise the settings cannot be compared with each other
		r.checkTogether()
	}
	return r
}

// apply parses each setting, and takes it over.
func (r *reading) apply() {
	for _, s := range settings {
		g := r.values[s.name]
		value, err := s.kind.parse(g.value)
		if err == nil {
			err = s.apply(r.settings, value)
		}
		if err == nil {
			r.values[s.name] = given{value, g.origin, g.where}
			continue
		}
		err = inputError("%s %q %w", g.where, g.value, err)
		if r.settings.mayIgnore(s.name) {
			r.warnings = append(r.warnings, ignoredAtRestart(err))
		} else {
			r.fail(err)
		}
	}
}

// checkTogether checks whether the settings agree with each other.
func (r *reading) checkTogether() {
	c := r.settings
	if err := c.finish(r.values); err != nil {
		r.fail(err)
		return
	}
	again := c.hasFolder()
	err := c.readCluster(r.values)
	if err == nil && !again {
		err = c.checkFirstStart(r.values)
	}
	if err != nil && again {
		r.warnings = append(r.warnings, ignoredAtRestart(err))
		err = nil
	}
	r.fail(err)
	r.warnings = append(r.warnings, c.doubts()...)
}

// hasFolder reports whether there is a data folder. If so, the settings about the beginning of the cluster cannot
// keep the server from starting.
func (c *serverSettings) hasFolder() bool {
	_, _, err := balsa.FolderOwner(c.config.Dir)
	return err == nil
}

// mayIgnore reports whether a setting may be wrong without harm. It needs the name and the folder, which are
// applied before all others.
func (c *serverSettings) mayIgnore(name string) bool {
	c.nameFolder()
	return strings.HasPrefix(name, "initial-") && c.hasFolder()
}

func ignoredAtRestart(err error) string {
	return err.Error() + "; ignored, because the data folder says which member this is"
}

// nameFolder names the data folder if no setting does.
func (c *serverSettings) nameFolder() {
	if c.config.Dir == "" {
		c.config.Dir = c.config.Name + ".balsa"
	}
}

// doubts returns warnings about settings that are allowed, but seldom meant.
func (c *serverSettings) doubts() (warnings []string) {
	warnings = append(warnings, c.notes...)
	for _, address := range c.doubtful(c.advertise) {
		warnings = append(warnings, fmt.Sprintf("clients are told to reach this member at %s, which is no address to "+
			"reach: set --advertise-client-urls", address))
	}
	if n := len(c.cluster); n%2 == 0 && n > 0 && c.state == "new" && !c.hasFolder() {
		warnings = append(warnings, fmt.Sprintf("a cluster of %d survives no more failures than one of %d", n, n-1))
	}
	return warnings
}

// finish checks what several settings say together, and completes the configuration.
func (c *serverSettings) finish(values map[string]given) error {
	if c.config.Name == "" {
		return inputError("%s must not be empty", values["name"].where)
	}
	c.nameFolder()
	if c.config.HeartbeatInterval <= 0 || c.config.ElectionTimeout < 5*c.config.HeartbeatInterval {
		return inputError("--election-timeout (%v) must be at least five times --heartbeat-interval (%v)",
			c.config.ElectionTimeout, c.config.HeartbeatInterval)
	}
	if c.config.MaxTxnOps == 0 || c.config.MaxRequestBytes == 0 {
		return inputError("--max-txn-ops and --max-request-bytes must not be 0")
	}
	if c.advertise == nil {
		c.advertise = c.listenClient
	}
	c.config.AdvertiseClientURLs = c.advertise
	c.config.ListenClients = addresses(c.listenClient)
	c.config.ListenClientHTTP, c.config.ListenHTTP = addresses(c.clientHTTP), addresses(c.listenProbes)
	c.addPage()
	if err := c.checkTLS(); err != nil {
		return err
	}
	listen := placesOf(c.listenPeer)
	c.config.ListenPeer, c.config.ListenPeerAlso = listen[0], listen[1:]
	switch {
	case values["initial-advertise-peer-urls"].origin != fromDefault:
	case c.hasFolder():
		c.peerURLs = nil // the cluster knows where this member is, or finds it
	case c.join != nil && (len(c.doubtful(c.listenPeer)) > 0 || values["listen-peer-urls"].origin == fromDefault):
		c.peerURLs = nil // see checkFirstStart
	case c.join != nil:
		c.peerURLs, _ = parsePeerURLs(strings.Join(c.listenPeer, ",")) // parsed before, so there is no error
	}
	return nil
}

func (c *serverSettings) readCluster(values map[string]given) (err error) {
	if c.cluster, err = parseCluster(c.clusterText); err != nil {
		return inputError("%s %w", values["initial-cluster"].where, err)
	}
	return nil
}

// checkFirstStart checks the settings that only the first start of a server needs.
func (c *serverSettings) checkFirstStart(values map[string]given) error {
	g := values["initial-cluster"]
	switch {
	case c.join == nil:
		if err := c.start().Check(); err != nil {
			return inputError("%s %w", g.where, err)
		}
	case g.value != "":
		return inputError("%s and %s exclude each other: one begins a cluster, the other asks one that runs who its "+
			"members are", g.where, values["join"].where)
	case len(c.peerURLs) == 0:
		return inputError("--initial-advertise-peer-urls is missing: say where the other members reach this one")
	}
	return nil
}

// start returns the configuration with which the server starts.
func (c *serverSettings) start() bootstrap.Config {
	return bootstrap.Config{
		Server: c.config, PeerURLs: c.peerURLs, InitialCluster: c.cluster, Token: c.token,
		Existing: c.state == "existing", Join: c.join, JoinTLS: c.joinTLS, JoinOptions: c.joinUser.options(),
	}
}

// doubtful returns those of the URLs' addresses at which nobody can reach a server.
func (c *serverSettings) doubtful(urls []string) (all []string) {
	for _, address := range slices.DeleteFunc(placesOf(urls), transport.IsSocket) {
		host, _, _ := net.SplitHostPort(address) // parsed before, so there is no error
		if ip := net.ParseIP(host); host == "" || ip != nil && ip.IsUnspecified() {
			all = append(all, address)
		}
	}
	return all
}

// runServer runs the member until ctx ends, or until the member stops by itself.
func (a *app) runServer(ctx context.Context, c *serverSettings, warnings []string) error {
	unused, err := c.checkEtcdData()
	if err != nil {
		return err
	}
	surviveClosedPipes()
	out, err := a.openLogs(c.logOutputs)
	if err != nil {
		return err
	}
	if f, ok := out.(io.Closer); ok && out != a.stderr && out != a.stdout {
		defer f.Close()
	}
	c.config.Logger = newLogger(out, c.logLevel, c.logFormat)
	c.chooseStore()
	c.announce()
	for _, w := range append(warnings, unused...) {
		c.config.Logger.Warn(w)
	}
	if err := c.secure(); err != nil {
		return err
	}
	if err := c.forceNewCluster(ctx, c.config.Logger); err != nil {
		if ctx.Err() != nil {
			return nil // stopped before it was open
		}
		return err
	}
	if err := c.config.LimitMemory(); err != nil {
		c.config.Logger.Warn("the garbage collector does not know how much memory there is", "error", err)
	}
	manager := a.systemd(c.config.Logger)
	c.config.Progress = manager.progress
	full := fullDisk{settings: c, manager: manager}
	for {
		err := c.runMember(ctx, manager)
		if !server.IsDiskFull(err) || ctx.Err() != nil {
			return err
		}
		if !full.awaitRoom(ctx, err) {
			return nil
		}
	}
}

// runMember runs the member once.
func (c *serverSettings) runMember(ctx context.Context, manager *systemd) error {
	member, err := bootstrap.Open(ctx, c.start())
	if err != nil {
		manager.stopping(err)
		if ctx.Err() != nil {
			return nil // stopped before it was open
		}
		return startError(c.explainStore(err))
	}
	manager.follow(member)
	err = startError(member.Wait(ctx))
	manager.stopping(err)
	if err == nil {
		c.config.Logger.Info("stopping")
	}
	closed := member.Close()
	if err == nil {
		c.config.Logger.Info("stopped")
	}
	return errors.Join(err, closed)
}

// startError gives an error of a server the exit code that goes with its reason.
func startError(err error) error {
	var known *bootstrap.Error
	if !errors.As(err, &known) {
		return err
	}
	codes := map[bootstrap.Reason]int{
		bootstrap.Invalid: exitInput, bootstrap.Unreachable: exitConnect, bootstrap.Removed: exitRemoved,
		bootstrap.FolderLost: exitReplaced,
	}
	return &exitCodeError{codes[known.Reason], err}
}
