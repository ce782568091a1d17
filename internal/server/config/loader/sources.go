package loader

import (
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/balsa-raft/balsa/internal/server/config/suggest"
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
func (r *loadResult) resolve(in Input, file map[string]sourcedValue, isGuarded bool) {
	values := defaults()
	warn := func(format string, args ...any) { r.warnings = append(r.warnings, fmt.Sprintf(format, args...)) }
	maps.Copy(values, file)
	env, unknown := environment(in, IsSetting)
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
	for _, variable := range unknown {
		lost, err := checkMisspelling(nameOfVariable(variable), variable, fromEnvironment)
		r.lostLimits = append(r.lostLimits, lost...)
		r.fail(err)
		if err == nil {
			warn("%s is not a known setting%s: ignored", variable, suggestVariable(variable))
		}
	}
	r.values = values
}

// foreignVariable matches the ETCD_ variables that are not meant as settings. Kubernetes sets dozens of them for a
// Service whose name starts with etcd.
var foreignVariable = regexp.MustCompile(
	`_(SERVICE_HOST|SERVICE_PORT(_.+)?|PORT(_[0-9]+_.+)?)$|^ETCD_(VERSION|UNSUPPORTED_ARCH)$`)

// suggestVariable returns a "did you mean" suggestion for an unknown variable, or "".
func suggestVariable(variable string) string {
	prefix, _, _ := strings.Cut(variable, "_")
	meant := meantSetting(nameOfVariable(variable))
	if meant == "" {
		return ""
	}
	return fmt.Sprintf(" (did you mean %s_%s?)", prefix, strings.ToUpper(strings.ReplaceAll(meant, "-", "_")))
}

func nameOfVariable(variable string) string {
	_, rest, _ := strings.Cut(variable, "_")
	return strings.ToLower(strings.ReplaceAll(rest, "_", "-"))
}

// meantSetting returns the setting that an unknown name abbreviates, misspells or was called before etcd 3.4, or "".
func meantSetting(name string) string {
	if side, ok := strings.CutSuffix(name, "ca-file"); ok && (side == "" || side == "peer-") {
		return side + "trusted-ca-file"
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

// environment returns the settings that ETCD_* and BALSA_* variables set; BALSA_* wins. unknown are the variables that
// name no setting.
func environment(in Input, known func(string) bool) (env map[string]sourcedValue, unknown []string) {
	env = map[string]sourcedValue{}
	for _, prefix := range []string{"ETCD_", "BALSA_"} {
		for _, pair := range in.Environ {
			variable, value, _ := strings.Cut(pair, "=")
			if !strings.HasPrefix(variable, prefix) || value == "" {
				continue
			}
			name := nameOfVariable(variable)
			_, isEtcds := etcdFlags[name]
			switch {
			case known(name) || isEtcds:
				env[name] = sourcedValue{value, fromEnvironment, variable}
			case foreignVariable.MatchString(variable):
			case prefix == "ETCD_" || !slices.Contains(in.ClientFlags, name):
				unknown = append(unknown, variable)
			}
		}
	}
	slices.Sort(unknown)
	return env, unknown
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
	env, _ := environment(in, func(name string) bool { return name == "data-dir" })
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
