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
	"github.com/balsa-raft/balsa/internal/server/memberdir"
	"github.com/balsa-raft/balsa/internal/server/settings"
)

// Draft has the settings from flags, environment and file, before they are validated.
type Draft struct {
	// Search says where the member's data may be.
	Search memberdir.Search

	in   Input
	file map[string]sourcedValue // by setting name

	settings *Server
	values   map[string]sourcedValue // by setting name, in canonical form
	warnings []string
	errs     []error // each is a reason why the server would not start

	lostLimits []lostLimit
	emptyKeys  map[string]sourcedValue // the file's keys without a value, by setting name
	hidden     map[string]bool         // the settings whose invalid value may be a secret
}

func (r *Draft) fail(err error) {
	if err != nil {
		r.errs = append(r.errs, err)
	}
}

// Invalid returns the error for an invalid setting.
func Invalid(format string, args ...any) error {
	return condition.Invalidf(format, args...)
}

// Parse reads the flags, the environment and the file. Pass the result's Search to memberdir.Locate, and then call
// Complete.
func Parse(in Input) *Draft {
	f, fileErr := readConfigFile(in.configFile())
	r := &Draft{
		settings: &Server{
			Settings: settings.Settings{Version: in.Version}, joinUser: in.JoinLogin,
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
	if in.Embedded {
		r.disableListeners(in.Flags)
		r.anchorFiles()
		r.keepPlaceholderDB()
	}
	if path != "" && len(file) == 0 && len(r.errs) == 0 { // a failed export leaves an empty file
		r.warnings = append(r.warnings, fmt.Sprintf("--config-file %s sets nothing", path))
	}
	r.file, r.Search = file, r.newSearch(f)
	return r
}

// Complete validates the settings, some of which mean something else once the member has data. The Server is valid only
// if there are no errors. Call it once.
func (r *Draft) Complete(p memberdir.Place) (_ *Server, warnings []string, errs []error) {
	r.complete(p, (*Draft).checkTogether)
	return r.settings, r.warnings, r.errs
}

// complete collects all errors. compare compares the settings with each other.
func (r *Draft) complete(p memberdir.Place, compare func(*Draft)) {
	r.usePlace(p)
	r.apply()
	r.settings.Dir = cmp.Or(r.settings.Dir, p.Dir)
	r.checkLostLimits()
	warnings, errs := checkEtcdFlags(r.values, r.settings.Place.HasData)
	r.warnings, r.errs = append(r.warnings, warnings...), append(errs, r.errs...)
	if len(r.errs) == 0 { // otherwise the settings cannot be compared with each other
		compare(r)
	}
	r.warnings = slices.Concat(r.warnings, r.settings.concerns, r.settings.risks)
	if r.in.Embedded {
		r.settings.anchorDirs()
		r.settings.advertiseActualPorts()
	}
}

// apply parses each setting, and stores it in r.settings.
func (r *Draft) apply() {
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
func (r *Draft) parse(s Setting, g sourcedValue) error {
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

func (r *Draft) set(s Setting, g sourcedValue) error {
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
func (r *Draft) checkTogether() {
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
	again := c.Place.HasData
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

// MissingListenPeerURLs returns the advertised peer URLs if they are set and the listen URLs are not, or else "".
func (c *Server) MissingListenPeerURLs() string {
	if !c.onlyAdvertised {
		return ""
	}
	return strings.Join(c.PeerURLs, ",")
}

// mayIgnore reports whether an invalid value of a setting is harmless.
func (c *Server) mayIgnore(name string) bool {
	return strings.HasPrefix(name, "initial-") && c.Place.HasData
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
	if n := len(c.InitialCluster); n%2 == 0 && n > 0 && !c.Existing && !c.Place.HasData {
		warnings = append(warnings, fmt.Sprintf("a cluster of %d tolerates no more failures than one of %d", n, n-1))
	}
	return warnings
}

// finishMember is the part of finish for the member's name, timeouts and client URLs.
func (c *Server) finishMember(values map[string]sourcedValue) error {
	if c.Name == "" {
		return Invalid("%s must not be empty", values["name"].where)
	}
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
	case c.Place.HasData:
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
