package loader

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/balsa-raft/balsa/internal/base/lazyregexp"
	"github.com/balsa-raft/balsa/internal/base/suggest"
)

// origin is the source of a setting's value. Later ones override earlier ones.
type origin int

const (
	fromDefault origin = iota
	fromFile
	fromEnvironment
	fromFlag
)

// sourcedValue is the value of a setting. where names its source in errors.
type sourcedValue struct {
	value  string
	origin origin
	where  string
}

// defaults returns the default of each setting.
func defaults() map[string]sourcedValue {
	values := map[string]sourcedValue{}
	for _, s := range All {
		values[s.Name] = sourcedValue{s.value, fromDefault, "--" + s.Name}
	}
	return values
}

// unsetIfEmpty are the settings with a default for which etcd accepts an empty flag, as templates leave them. Other
// empty flags stay errors: --client-cert-auth= must not mean false.
var unsetIfEmpty = strings.Fields(`listen-client-urls listen-peer-urls initial-advertise-peer-urls auto-compaction-mode
	log-level log-format metrics`)

// resolve finds the value of each setting. As far as guardFile allows, the order of precedence is flag, environment,
// file, default. file has the file's values by name. The warnings name values that are not used.
func (r *Draft) resolve(in Input, file map[string]sourcedValue, isGuarded bool) {
	values := defaults()
	warn := func(format string, args ...any) { r.warnings = append(r.warnings, fmt.Sprintf(format, args...)) }
	maps.Copy(values, file)
	env := environment(in, IsSetting)
	maps.Copy(values, env)
	for name, value := range in.Flags {
		if value != "" || !slices.Contains(unsetIfEmpty, name) {
			values[name] = sourcedValue{value, fromFlag, "--" + name}
		}
	}
	rename(values)
	if isGuarded {
		warnings, errs := guardFile(values, file)
		r.warnings, r.errs = append(r.warnings, warnings...), append(r.errs, errs...)
	}
	for _, name := range slices.Sorted(maps.Keys(env)) {
		used := values[name]
		if g, ok := file[name]; ok && used.origin == fromEnvironment && g.value != used.value {
			warn("%s in the environment overrides %s", used.where, g.where)
		} else if used.origin == fromFlag && env[name].value != used.value {
			warn("--%s on the command line overrides %s", name, env[name].where)
		}
	}
	r.checkVariables(in.Environ)
	r.values = values
}

// foreignVariable matches the ETCD_ variables that are not meant as settings. Kubernetes sets dozens of them for a
// Service whose name starts with etcd. Bitnami's image writes those with ETCD_CFG_ into a configuration file.
var foreignVariable = lazyregexp.New(
	`_(SERVICE_HOST|SERVICE_PORT(_.+)?|PORT(_[0-9]+_.+)?)$|^ETCD_(VERSION|UNSUPPORTED_ARCH|CFG_.+)$`)

var variablePrefixes = []string{"ETCD_", "BALSA_"} // the later one wins

func nameOfVariable(variable string) string {
	_, rest, _ := strings.Cut(variable, "_")
	return strings.ToLower(strings.ReplaceAll(rest, "_", "-"))
}

// meantSetting returns the setting that an unknown name abbreviates, misspells or was called before etcd 3.4, or "".
func meantSetting(name string) string {
	if meant := MeantProtection(name); meant != "" {
		return meant
	}
	if IsSetting(name + "-file") {
		return name + "-file"
	}
	return suggest.Nearest(name, settingNames(), len(name)/5+1)
}

func settingNames() (names []string) {
	for _, s := range All {
		names = append(names, s.Name)
	}
	return names
}

// environment returns the settings that ETCD_* and BALSA_* variables set.
func environment(in Input, known func(string) bool) map[string]sourcedValue {
	env := map[string]sourcedValue{}
	for _, g := range in.variables() {
		name := nameOfVariable(g.where)
		if _, isEtcds := etcdFlags[name]; g.value != "" && (known(name) || isEtcds) {
			env[name] = g
		}
	}
	return env
}

// variables returns the ETCD_* and then the BALSA_* variables, including empty ones.
func (in Input) variables() (all []sourcedValue) {
	for _, prefix := range variablePrefixes {
		for _, pair := range in.Environ {
			if variable, value, _ := strings.Cut(pair, "="); strings.HasPrefix(variable, prefix) {
				all = append(all, sourcedValue{value, fromEnvironment, variable})
			}
		}
	}
	return all
}

// variablesFor returns those of one setting.
func (in Input) variablesFor(name string) []sourcedValue {
	return slices.DeleteFunc(in.variables(), func(g sourcedValue) bool { return nameOfVariable(g.where) != name })
}

// unknownVariables returns the variables that seem to be meant for the server, but that it does not read.
func unknownVariables(in Input) (all []unknownName) {
	for _, pair := range slices.Sorted(slices.Values(in.Environ)) {
		variable, value, _ := strings.Cut(pair, "=")
		name, isOwn := nameOfVariable(variable), strings.HasPrefix(variable, "BALSA_")
		var isUnknown bool
		switch {
		case value == "", foreignVariable().MatchString(variable):
		case isOwn:
			isUnknown = !IsFlag(name) && !slices.Contains(in.ClientFlags, name)
		case strings.HasPrefix(variable, "ETCD_"):
			isUnknown = !IsFlag(name)
		default: // such as etcd_trusted_ca_file or ECTD_TRUSTED_CA_FILE
			isUnknown = (isProtective(name) || name == "config-file") && meantPrefix(variable) != ""
		}
		if isUnknown {
			g := sourcedValue{value, fromEnvironment, variable}
			all = append(all, unknownName{name: name, sourcedValue: g, mayBeForeign: !isOwn})
		}
	}
	return all
}

// checkEtcdFlags returns a warning for each of etcd's settings that does nothing here. For those that must not be
// ignored it returns errors, one for each reason.
func checkEtcdFlags(values map[string]sourcedValue, bootstrapped bool) (warnings []string, errs []error) {
	rejected := map[string][]string{} // by reason: where the rejected settings are set
	for _, name := range slices.Sorted(maps.Keys(values)) {
		f, ok := etcdFlags[name]
		if !ok {
			continue
		}
		g := values[name]
		switch f.reactionTo(g.value) {
		case noEffect:
			warnings = append(warnings, fmt.Sprintf("%s has no effect in Balsa: ignored", g.where))
		case unsupported:
			warnings = append(warnings, fmt.Sprintf("%s is not supported yet: ignored", g.where))
		case rejection:
			if bootstrapped && f.advice == discoveryRejected { // etcd too uses discovery only at the first start
				warnings = append(warnings, ignoredAtRestart(fmt.Errorf("%s is not supported", g.where)))
				continue
			}
			rejected[f.advice] = append(rejected[f.advice], g.where)
		}
	}
	for _, why := range slices.Sorted(maps.Keys(rejected)) {
		verb := "is"
		if len(rejected[why]) > 1 {
			verb = "are"
		}
		errs = append(errs, Invalid("%s %s not supported: %s", strings.Join(rejected[why], ", "), verb, why))
	}
	return warnings, errs
}

// checkDataDirConflict returns an error if two sources name different data directories. A member that starts in the
// wrong one starts empty, and forgets its votes. For other settings one source wins, but here a forgotten variable
// would decide. A flag may decide: it was typed for this start.
func checkDataDirConflict(in Input, file map[string]sourcedValue) error {
	if in.Flags["data-dir"] != "" {
		return nil
	}
	var all []sourcedValue
	if g, ok := file["data-dir"]; ok {
		all = append(all, g)
	}
	// Both variables count as one source: an image sets ETCD_DATA_DIR, and its users can then set BALSA_DATA_DIR.
	env := environment(in, func(name string) bool { return name == "data-dir" })
	if g, ok := env["data-dir"]; ok {
		all = append(all, g)
	}
	for _, g := range all {
		if absPath(g.value) != absPath(all[0].value) {
			return Invalid("%s sets the data directory to %q, but %s sets it to %q: remove the wrong one, in "+
				"which this member would start empty", all[0].where, all[0].value, g.where, g.value)
		}
	}
	return nil
}

func absPath(dir string) string {
	path, err := filepath.Abs(dir)
	if err != nil { // the working directory is gone
		return filepath.Clean(dir)
	}
	return path
}
