package loader

import (
	"cmp"
	"slices"

	"github.com/balsa-raft/balsa/internal/base/lazyregexp"
	"github.com/balsa-raft/balsa/internal/base/suggest"
)

// A configuration file that was meant is read, or the server does not start: the file may have all its protection.

const onlyOneFile = "a server reads only one configuration file: put all settings into one, and remove the other name"

func (in Input) configFile() string {
	return cmp.Or(in.Flags["config-file"], in.getenv("BALSA_CONFIG_FILE"), in.getenv("ETCD_CONFIG_FILE"))
}

// checkConfigFile returns an error if the flags or the environment seem to name a file that would not be read. An empty
// ETCD_CONFIG_FILE is accepted, like the other variables of templates for etcd.
func (in Input) checkConfigFile() error {
	path := in.configFile()
	isOther := func(earlier string) bool { return earlier != "" && absPath(earlier) != absPath(path) }
	_, hasFlag := in.Flags["config-file"]
	switch {
	case in.Offline:
		return nil
	case slices.ContainsFunc(in.EarlierFlags["config-file"], isOther):
		return notInForce("the first --config-file", onlyOneFile)
	case path != "":
		return nil
	case hasFlag:
		return notInForce("--config-file", isEmptyReason)
	case slices.Contains(in.Environ, "BALSA_CONFIG_FILE="):
		return notInForce("BALSA_CONFIG_FILE", isEmptyReason)
	case in.Flags["config"] != "": // etcd accepts and ignores this name
		return misspelled("--config", "--config-file")
	}
	names := unknownVariables(in)
	for _, g := range in.variablesFor("config") {
		if g.value != "" {
			names = append(names, unknownName{name: "config", sourcedValue: g, mayBeForeign: g.where == "ETCD_CONFIG"})
		}
	}
	for _, u := range names {
		if u.namesConfigFile() {
			return misspelled(u.where, variableLike(u.where, "config-file"))
		}
	}
	return nil
}

var (
	configWords  = lazyregexp.New(`\b(conf|config|configuration|cfg|settings|ya?ml)\b`)
	configEnding = lazyregexp.New(`\.(ya?ml|json)$`)
)

// namesConfigFile reports whether a variable seems to be meant as config-file. Bitnami's image always sets
// ETCD_CONF_FILE, and clients of etcd have an ETCD_CONFIG of their own.
func (u unknownName) namesConfigFile() bool {
	switch {
	case suggest.Nearest(withoutSeparators(u.name), []string{"configfile"}, 1) != "":
		return true
	case u.mayBeForeign:
		return slices.Contains([]string{"config", "config-path", "configuration-file"}, u.name) &&
			configEnding().MatchString(u.value)
	}
	return configWords().MatchString(u.name)
}

// includesFile reports whether a key of the file names another file, as the files of other programs can. etcd ignores
// config, which may therefore have any value.
func includesFile(key, value string) bool {
	return slices.Contains([]string{"config-file", "include", "includes", "import", "imports"}, key) ||
		key == "config" && configEnding().MatchString(value)
}
