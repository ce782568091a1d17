package loader

import (
	"slices"
	"strings"

	"github.com/balsa-raft/balsa/internal/server/etcdapi/dial"
)

// Input has the sources of a server's settings.
type Input struct {
	Flags   map[string]string // those that are set, by name; config-file names the file
	Environ []string          // as os.Environ returns it
	// EarlierFlags has the values of repeated flags that the last one has replaced, by name.
	EarlierFlags map[string][]string
	// ClientFlags are the names whose BALSA_ variables are meant for other commands, and cause no warning.
	ClientFlags []string
	JoinLogin   *dial.Login // for the servers in --join; nil: anonymous
	Version     string
	// Embedded means that Flags come from an application's code: see embedded.go.
	Embedded bool
	// Temporary means that the data directory is new and disposable, so no data elsewhere can be meant for it.
	Temporary bool
	// Offline means that nothing will listen, as in a restore. An https:// peer URL then needs no certificates.
	Offline bool
	// AsEtcd means that the binary was invoked as etcd, whose scripts expect a new data directory at NAME.etcd.
	AsEtcd bool
}

func (in Input) getenv(variable string) string {
	for _, pair := range in.Environ {
		if value, ok := strings.CutPrefix(pair, variable+"="); ok {
			return value
		}
	}
	return ""
}

// Flag describes a key of Input.Flags, for a command line and its help.
type Flag struct {
	Name, Default, Usage string
	Kind                 string   // the placeholder in the help, or "bool"
	Words                []string // the allowed values, if it is an enumeration
	Group                string   // empty unless it is a row of the table
	Repeats              bool     // each occurrence adds to a list; otherwise the last one wins
}

// Flags returns the rows of the table in order, etcd's flags that Balsa lacks, and config-file.
func Flags() (all []Flag) {
	for _, g := range groups {
		for _, s := range g.settings {
			all = append(all, Flag{s.Name, s.value, s.usage, s.kind.name, s.words, g.title, s.Name == "feature-gates"})
		}
	}
	for name, f := range etcdFlags {
		kind := kindText
		if f.isBool {
			kind = kindBool
		}
		all = append(all, Flag{Name: name, Kind: kind.name})
	}
	const usage = "configuration file in etcd's format (YAML or JSON)"
	return append(all, Flag{Name: "config-file", Kind: kindFile.name, Usage: usage})
}

// IsFlag reports whether name is one of Flags.
func IsFlag(name string) bool {
	_, isEtcds := etcdFlags[name]
	return isEtcds || IsSetting(name)
}

// IsSetting reports whether name is a row of the table, or config-file.
func IsSetting(name string) bool {
	return name == "config-file" || slices.ContainsFunc(All, func(s Setting) bool { return s.Name == name })
}
