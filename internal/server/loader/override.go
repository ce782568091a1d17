package loader

import (
	"cmp"
	"crypto/tls"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/internal/network/endpoint"
	"github.com/balsa-raft/balsa/internal/network/transport"
	"github.com/balsa-raft/balsa/internal/server/settings"
)

// With a configuration file, etcd ignores all flags and variables, so images and units carry stale ones. Balsa uses
// them only where that cannot make the member less safe than the file alone does.

// override is a flag or an ETCD_ variable that differs from what the configuration file sets or leaves at its default.
type override struct {
	name      string
	value     string // parsed, like base
	base      string // the file's value, or the default
	file, all map[string]sourcedValue
}

// risk classifies the effect of an override on the member's safety.
type risk int

const (
	noRisk    risk = iota // it is used
	redirects             // a variable is ignored; a flag is used
	weakens               // a variable is ignored; a flag is an error if it undoes what the file sets
)

// onOverride returns the row with its classification of overrides. Without one, every override counts as weakening, so
// a new setting is protected by default.
func (s Setting) onOverride(classify func(override) risk) Setting {
	s.overrideRisk = classify
	return s
}

func (s Setting) riskOf(o override) risk {
	if s.overrideRisk == nil {
		return weakens
	}
	return s.overrideRisk(o)
}

// overridableIf is onOverride for a setting that protects the member, and that an override may only make stricter.
func (s Setting) overridableIf(isStricter func(override) bool) Setting {
	return s.onOverride(func(o override) risk { return unless(isStricter(o), weakens) })
}

// harmless includes the member's own certificates, which are for others to verify. For data-dir see
// checkDataDirConflict and InspectDataDir.
func harmless(override) risk { return noRisk }

func harmlessUnlessInFile(o override) risk { return unless(!o.inFile(o.name), redirects) }

func (o override) turnsOn() bool             { return o.value == "true" }
func (o override) turnsOff() bool            { return o.value == "false" || o.value == "off" }
func (o override) wasUnset() bool            { return o.base == "" }
func (o override) raisesMinVersion() bool    { return o.value >= o.base }
func (o override) allowsNewestVersion() bool { return cmp.Or(o.value, "TLS1.3") == "TLS1.3" }

// allowsFewerOrigins is for a list that allows nothing by default.
func (o override) allowsFewerOrigins() bool {
	return o.value == "" || o.base == "*" || o.subsetOf(items(o.base))
}

// allowsFewer is for a list that allows everything by default.
func (o override) allowsFewer() bool {
	narrowsDefault := o.base == "" && !strings.Contains(o.value, "*")
	return o.base == "*" || narrowsDefault || o.subsetOf(items(o.base))
}

func (o override) keepsTokenType() bool {
	return cmp.Or(o.value, "simple") == cmp.Or(o.base, "simple")
}

func (o override) shortensTokenTTL() bool {
	value, _ := time.ParseDuration(o.value)
	base, _ := time.ParseDuration(o.base)
	return cmp.Or(value, 5*time.Minute) <= cmp.Or(base, 5*time.Minute)
}

func (o override) raisesBcryptCost() bool {
	cost := func(v string) int { // same rule as applyBcryptCost
		if n, _ := strconv.Atoi(v); n >= settings.BcryptCostMin && n <= settings.BcryptCostMax {
			return n
		}
		return 10
	}
	return cost(o.value) >= cost(o.base)
}

func unless(safe bool, r risk) risk {
	if safe {
		return noRisk
	}
	return r
}

// guardFile removes the unsafe overrides from values, which resolve has merged from all sources.
func guardFile(values, file map[string]sourcedValue) (warnings []string, errs []error) {
	base := defaults()
	maps.Copy(base, file)
	rename(base)
	all := maps.Clone(values)
	ignore := func(name string) {
		warnings = append(warnings, fmt.Sprintf("%s is ignored because a configuration file is used, as in etcd: "+
			"to apply it, set %s in the file", values[name].where, name))
		values[name] = base[name]
	}
	for _, name := range slices.Sorted(maps.Keys(etcdFlags)) {
		if g := values[name]; g.origin > fromFile && etcdFlags[name].reactionTo(g.value) == rejection {
			ignore(name)
		}
	}
	for _, s := range All {
		g := values[s.Name]
		if g.origin <= fromFile || strings.HasPrefix(g.where, "BALSA_") { // cannot be left over from etcd
			continue
		}
		value, invalid := s.kind.parse(g.value)
		o := override{name: s.Name, value: value, file: base, all: all}
		o.base, _ = s.kind.parse(base[s.Name].value)
		if invalid != nil && g.origin == fromFlag || invalid == nil && o.value == o.base { // apply reports a bad flag
			continue
		}
		r := weakens
		if invalid == nil {
			r = s.riskOf(o)
		}
		// The file's value does not make up for an invalid variable, nor for the revocations in another list.
		isLost := invalid != nil && isProtective(s.Name) || r != noRisk && strings.HasSuffix(s.Name, "crl-file")
		switch undone := o.undoes(s); {
		case r == noRisk, r == redirects && g.origin == fromFlag:
		case g.origin == fromEnvironment && isLost:
			values[s.Name] = base[s.Name]
			errs = append(errs, notInForce(g.where, "a configuration file is used: set "+s.Name+" in the file, and "+
				"remove the variable"))
		case g.origin == fromEnvironment:
			ignore(s.Name)
		case undone != "":
			values[s.Name] = base[s.Name]
			errs = append(errs, Invalid("%s would weaken %s, and etcd ignores flags when it reads a "+
				"configuration file: remove the flag, or change the file", g.where, undone))
		default:
			warnings = append(warnings, fmt.Sprintf("%s is used, although etcd ignores flags when it reads a "+
				"configuration file: remove it if it is a leftover", g.where))
		}
	}
	return warnings, errs
}

func (o override) inFile(name string) bool { return o.file[name].origin == fromFile }

// undoes returns the location of the file's setting that a weakening override undoes, or "" if the file has only the
// default. A repeated default, as in etcd's sample file, does not count as a choice.
func (o override) undoes(s Setting) string {
	if o.inFile(o.name) && o.base != s.value {
		return o.file[o.name].where
	}
	if o.name == "listen-client-http-urls" && slices.ContainsFunc(o.urls("listen-client-urls"), endpoint.IsSecure) {
		return o.file["listen-client-urls"].where
	}
	return ""
}

// every reports whether all items of the override's list pass a test.
func (o override) every(test func(string) bool) bool {
	return !slices.ContainsFunc(items(o.value), func(item string) bool { return !test(item) })
}

func (o override) subsetOf(allowed []string) bool {
	return o.value != "" && o.every(func(item string) bool { return slices.Contains(allowed, item) })
}

func (o override) fewerCipherSuites() bool {
	allowed := items(o.base)
	if allowed == nil {
		for _, s := range tls.CipherSuites() {
			allowed = append(allowed, s.Name)
		}
	}
	return o.subsetOf(allowed)
}

// urls returns the URLs that the file alone has for a setting.
func (o override) urls(name string) (all []string) {
	list, _ := parseList(o.file[name].value)
	for _, item := range items(list) {
		if _, url, named := strings.Cut(item, "="); named && name == "initial-cluster" {
			item = url
		}
		all = append(all, item)
	}
	return all
}

// advertiseRisk flags an override that advertises a plaintext URL when the file listens only with TLS.
func (o override) advertiseRisk() risk {
	listen := "listen-client-urls"
	if o.name == "initial-advertise-peer-urls" {
		listen = "listen-peer-urls"
	}
	return unless(slices.ContainsFunc(o.urls(listen), isPlaintext) || o.every(endpoint.IsSecure), redirects)
}

// listensWithin reports whether an override's listeners admit only clients that the file admits.
func (o override) listensWithin() bool {
	main, ca, advertised := "listen-client-urls", "trusted-ca-file", o.urls("advertise-client-urls")
	if o.name == "listen-peer-urls" {
		main, ca = o.name, "peer-trusted-ca-file"
		advertised = append(o.urls("initial-advertise-peer-urls"), o.urls("initial-cluster")...)
	}
	within := func(u string) bool {
		reaches := func(b string) bool {
			return (endpoint.IsSecure(u) || isPlaintext(b)) && reachesNoFurther(u, b, o.name != main)
		}
		if slices.ContainsFunc(append(o.urls(o.name), o.urls(main)...), reaches) {
			return true
		}
		// A file without listen URLs may rely on the environment for them: it advertises a remote address, or requires
		// client certificates.
		return !o.inFile(main) && (endpoint.IsSecure(u) && o.all[ca].value != "" ||
			slices.ContainsFunc(advertised, func(b string) bool {
				return (endpoint.IsSecure(u) || isPlaintext(b)) && !isLocal(b)
			}))
	}
	return o.every(within)
}

// reachesNoFurther reports whether every client that can connect to the URL u can connect to base. Another port counts
// as further unless anyPort is set: a firewall may guard only the file's.
func reachesNoFurther(u, base string, anyPort bool) bool {
	a, b := transport.AddressOf(u), transport.AddressOf(base)
	if transport.IsSocket(b) || isLocal(u) {
		return a == b || !transport.IsSocket(b)
	}
	host, port, _ := net.SplitHostPort(a)
	baseHost, basePort, _ := net.SplitHostPort(b)
	return (anyPort || port == basePort) && (host == baseHost || net.ParseIP(baseHost).IsUnspecified())
}

// isLocal reports whether a URL is a Unix socket or a loopback address.
func isLocal(u string) bool { return endpoint.IsLocal(endpoint.AddressOf(u)) }
