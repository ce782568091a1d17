package loader

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/network/endpoint"
	"github.com/balsa-raft/balsa/internal/network/transport"
	"github.com/balsa-raft/balsa/internal/server/config/settings"
)

// loadResult is the result of reading all settings, from flags, environment and file.
type loadResult struct {
	in Input

	settings *Server
	values   map[string]sourcedValue // by setting name, in canonical form
	warnings []string
	errs     []error // each is a reason why the server would not start

	lostLimits []lostLimit
	emptyKeys  map[string]sourcedValue // the file's keys without a value, by setting name
	hidden     map[string]bool         // the settings whose invalid value may be a secret
}

func (r *loadResult) fail(err error) {
	if err != nil {
		r.errs = append(r.errs, err)
	}
}

// Invalid returns the error for an invalid setting.
func Invalid(format string, args ...any) error {
	return condition.Invalidf(format, args...)
}

// Load reads the configuration from flags, environment and file. If it is invalid, Load returns the first error.
func Load(in Input) (_ *Server, warnings []string, _ error) {
	r := load(in)
	if len(r.errs) > 0 {
		return nil, nil, r.errs[0]
	}
	r.settings.LoadRestart = r.settings.restartLoader(in)
	return r.settings, r.warnings, nil
}

// load reads all settings, and collects all errors.
func load(in Input) *loadResult { return loadWith(in, (*loadResult).checkTogether) }

// loadWith is load with another comparison of the settings with each other.
func loadWith(in Input, compare func(*loadResult)) *loadResult {
	f, fileErr := readConfigFile(in.configFile())
	r := &loadResult{
		settings: &Server{
			Settings: settings.Settings{Version: in.Version}, joinUser: in.JoinLogin, asEtcd: in.AsEtcd,
		},
		in: in, lostLimits: f.lostLimits, emptyKeys: f.emptyKeys, hidden: map[string]bool{},
	}
	path, file := f.path, f.values
	r.fail(fileErr)
	r.fail(in.checkNames())
	r.fail(in.checkConfigFile())
	r.checkSwallowedFlags(in.Flags)
	r.resolve(in, file, path != "" && !in.Embedded)
	r.checkUnknownNames(append(f.unknowns, unknownVariables(in)...))
	r.settings.etcdDirs = findEtcdDirs(r.values, file, in.getenv, path != "")
	if in.Embedded { // etcd's embed uses the merged values, as its binary uses a file's
		r.settings.etcdDirs = findEtcdDirs(r.values, r.values, in.getenv, true)
		r.disableListeners(in.Flags)
		r.anchorFiles()
		r.keepPlaceholderDB()
	}
	if path != "" && len(file) == 0 && len(r.errs) == 0 { // a failed export leaves an empty file
		r.warnings = append(r.warnings, fmt.Sprintf("--config-file %s sets nothing", path))
	}
	if !in.Temporary {
		r.settings.otherDirs = findOtherDirs(in, r.values, file)
	}
	r.settings.emptyValue = r.findEmptyValue(f)
	r.fail(r.chooseDataDir(in, file))
	r.apply()
	r.checkLostLimits()
	warnings, errs := checkEtcdFlags(r.values, r.settings.isBootstrapped())
	r.warnings, r.errs = append(r.warnings, warnings...), append(errs, r.errs...)
	if len(r.errs) == 0 { // otherwise the settings cannot be compared with each other
		compare(r)
	}
	r.warnings = slices.Concat(r.warnings, r.settings.concerns, r.settings.risks)
	if in.Embedded {
		r.settings.anchorDirs()
		r.settings.advertiseActualPorts()
	}
	return r
}

// apply parses each setting, and stores it in r.settings.
func (r *loadResult) apply() {
	for _, s := range All {
		g := r.values[s.Name]
		err := r.parse(s, g)
		other := &substitute{}
		switch {
		case err == nil:
		case errors.As(err, &other), errors.Is(err, errNoUnit) && g.origin == fromFile:
			g.value = cmp.Or(other.value, s.value)
			r.warnings = append(r.warnings, fmt.Sprintf("%v; using %s", err, cmp.Or(g.value, "the default")))
			r.fail(r.set(s, g))
		case r.settings.mayIgnore(s.Name):
			r.warnings = append(r.warnings, ignoredAtRestart(err))
		default:
			r.fail(err)
		}
	}
}

// parse applies one setting, and returns an error that says where it is set.
func (r *loadResult) parse(s Setting, g sourcedValue) error {
	if problem := misplacedSecret(s, g.value); problem != "" {
		r.hidden[s.Name] = true
		return Invalid("%s %s", g.where, problem)
	}
	err := r.set(s, g)
	switch {
	case err == nil:
		return r.checkMeaning(s, g)
	case mayQuote(s.Name):
		return Invalid("%s %q %w", g.where, g.value, err)
	}
	r.hidden[s.Name] = true
	return Invalid("%s: %w", g.where, err)
}

func (r *loadResult) set(s Setting, g sourcedValue) error {
	value, err := s.kind.parse(g.value)
	if err == nil {
		err = s.apply(r.settings, value)
	}
	if err == nil {
		r.values[s.Name] = sourcedValue{value, g.origin, g.where}
	}
	return err
}

// checkTogether validates the settings against each other.
func (r *loadResult) checkTogether() {
	c := r.settings
	r.checkProtection()
	if len(r.errs) > 0 {
		return
	}
	if err := c.finish(r.values); err != nil {
		r.fail(err)
		return
	}
	r.fail(c.checkBackup(r.values))
	again := c.HasDataDir()
	err := c.readCluster(r.values)
	c.adoptListedURLs(r.values["initial-advertise-peer-urls"].origin != fromDefault, net.DefaultResolver.LookupHost)
	c.checkUndialable(again)
	if !r.in.Offline {
		r.fail(c.checkPeerScheme())
	}
	r.fail(c.checkNoPeerListener())
	if err == nil && !again {
		err = c.checkFirstStart(r.values)
	}
	if err != nil && again {
		r.warnings = append(r.warnings, ignoredAtRestart(err))
		err = nil
	}
	r.fail(err)
	r.warnings = append(r.warnings, c.warnings()...)
}

// HasDataDir reports whether the data directory is initialized, by Balsa or by etcd. If so, the bootstrap settings
// cannot keep the server from starting.
func (c *Server) HasDataDir() bool {
	return hasData(c.Dir, c.etcdDirs.wal)
}

// isBootstrapped reports whether the data directory has a member's data, Balsa's or etcd's.
func (c *Server) isBootstrapped() bool {
	c.defaultDataDir()
	return c.HasDataDir()
}

// MissingListenPeerURLs returns the advertised peer URLs if they are set and the listen URLs are not, or else "".
func (c *Server) MissingListenPeerURLs() string {
	if !c.onlyAdvertised {
		return ""
	}
	return strings.Join(c.PeerURLs, ",")
}

// mayIgnore reports whether an invalid value of a setting is harmless. It needs name and data-dir, which are applied
// first.
func (c *Server) mayIgnore(name string) bool {
	return strings.HasPrefix(name, "initial-") && c.isBootstrapped()
}

func ignoredAtRestart(err error) string {
	return err.Error() + "; ignored, because the data directory already identifies this member"
}

// warnings returns warnings about settings that are valid, but probably unintended.
func (c *Server) warnings() (warnings []string) {
	if c.UnsafeNoFsync {
		warnings = append(warnings, "UNSAFE: --unsafe-no-fsync disables fsync. A power failure or a crash of the host "+
			"can lose acknowledged writes and corrupt the data directory: remove this setting unless the data is "+
			"disposable")
	}
	warnings = append(warnings, c.notes...)
	for _, address := range c.wildcardAddresses(c.advertise) {
		warnings = append(warnings, fmt.Sprintf("the advertised client address %s is a wildcard address, which "+
			"clients cannot dial: set --advertise-client-urls", address))
	}
	if n := len(c.InitialCluster); n%2 == 0 && n > 0 && !c.Existing && !c.HasDataDir() {
		warnings = append(warnings, fmt.Sprintf("a cluster of %d tolerates no more failures than one of %d", n, n-1))
	}
	return warnings
}

// finishMember is the part of finish for the member's name, timeouts and client URLs.
func (c *Server) finishMember(values map[string]sourcedValue) error {
	if c.Name == "" {
		return Invalid("%s must not be empty", values["name"].where)
	}
	c.defaultDataDir()
	if err := c.checkWALDir(values["wal-dir"].where); err != nil {
		return err
	}
	if c.HeartbeatInterval <= 0 || c.ElectionTimeout < 5*c.HeartbeatInterval {
		return Invalid("--election-timeout (%v) must be at least five times --heartbeat-interval (%v)",
			c.ElectionTimeout, c.HeartbeatInterval)
	}
	hasAnyPort := slices.ContainsFunc(uniqueAddresses(c.listenClient), transport.AnyPort)
	if c.advertise == nil && !hasAnyPort { // otherwise the server advertises the ports that it gets
		c.advertise = c.listenClient
	}
	c.AdvertiseClientURLs = c.advertise
	c.ListenClients = addresses(c.listenClient)
	c.ListenClientHTTP, c.ListenHTTP = addresses(c.clientHTTP), addresses(c.listenMetrics)
	return nil
}

// finish validates the settings against each other, and completes the configuration.
func (c *Server) finish(values map[string]sourcedValue) error {
	if err := c.finishMember(values); err != nil {
		return err
	}
	c.addWebUI()
	if c.UnsafeBootstrap {
		c.risks = append(c.risks, "UNSAFE: with --unsafe-bootstrap, members that lose their disks start an empty "+
			"cluster in place of this one: remove this setting once the cluster runs")
	}
	if err := c.checkTLS(); err != nil {
		return err
	}
	listen := uniqueAddresses(c.listenPeer)
	c.ListenPeer, c.ListenPeerAlso = listen[0], listen[1:]
	switch {
	case values["initial-advertise-peer-urls"].origin != fromDefault:
		c.onlyAdvertised = values["listen-peer-urls"].origin == fromDefault
	case c.ListenPeer == endpoint.Nowhere: // without the default URL, it would advertise that address
	case c.HasDataDir():
		c.PeerURLs = nil // the cluster knows where this member is, or finds it
	case c.JoinEndpoints != nil && (len(c.wildcardAddresses(c.listenPeer)) > 0 ||
		values["listen-peer-urls"].origin == fromDefault):
		c.PeerURLs = nil // see checkFirstStart
	case c.JoinEndpoints != nil:
		c.PeerURLs, _ = endpoint.PeerURLs(strings.Join(c.listenPeer, ",")) // validated earlier, so it cannot fail
	}
	return nil
}

func (c *Server) readCluster(values map[string]sourcedValue) (err error) {
	if c.InitialCluster, err = parseCluster(c.clusterText, c.Existing); err != nil {
		return Invalid("%s %w", values["initial-cluster"].where, err)
	}
	return nil
}

// checkFirstStart checks the settings that only the first start of a server needs.
func (c *Server) checkFirstStart(values map[string]sourcedValue) error {
	g := values["initial-cluster"]
	switch {
	case c.JoinEndpoints == nil:
		if err := c.CheckInitialCluster(); err != nil {
			return Invalid("%s %w", g.where, err)
		}
	case g.value != "" && !c.Backup.AutoRestore: // a restore needs the list
		return Invalid("%s and %s are mutually exclusive: the first lists the members, the second fetches "+
			"them from a running cluster", g.where, values["join"].where)
	case len(c.PeerURLs) == 0:
		return Invalid("--initial-advertise-peer-urls is missing: set it to the URL at which peers reach this " +
			"member")
	}
	return nil
}

// wildcardAddresses returns the URLs' addresses that cannot be dialed, such as 0.0.0.0.
func (c *Server) wildcardAddresses(urls []string) (all []string) {
	for _, address := range slices.DeleteFunc(uniqueAddresses(urls), transport.IsSocket) {
		host, _, _ := net.SplitHostPort(address) // validated earlier, so it cannot fail
		if ip := net.ParseIP(host); host == "" || ip != nil && ip.IsUnspecified() {
			all = append(all, address)
		}
	}
	return all
}
