package backup

import (
	"strconv"
	"time"

	"github.com/spf13/pflag"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/offlinecli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/serverflags"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/loader"
	"github.com/balsa-raft/balsa/internal/server/offline/archives"
)

// archiveFlags select a point in an archive.
type archiveFlags struct {
	fs                *pflag.FlagSet
	history, identity string
}

func addArchiveFlags(fs *pflag.FlagSet) *archiveFlags {
	f := &archiveFlags{fs: fs}
	serverflags.AddTextFlag(fs, "revision", "", "n", "restore the state at this revision")
	serverflags.AddTextFlag(fs, "time", "", "time", `restore the state at this time, in RFC 3339 or as "10m ago"`)
	serverflags.AddTextFlag(fs, "index", "", "n", "restore the state after this log entry")
	fs.StringVar(&f.history, "history", "", "`ID` of the history (default: the current one)")
	fs.StringVar(&f.identity, "identity", "", "age identity `file` for an encrypted archive")
	return f
}

// points returns the flags that were used to name a point.
func (f *archiveFlags) points() (names []string) {
	for _, name := range []string{"revision", "time", "index"} {
		if f.fs.Changed(name) {
			names = append(names, name)
		}
	}
	return names
}

// target rejects an empty or zero value, which would silently select the newest point.
func (f *archiveFlags) target() (t node.ArchiveTarget, err error) {
	t.History = f.history
	names := f.points()
	if len(names) == 0 {
		return t, nil
	}
	if len(names) > 1 {
		return t, cli.InputError("--%s conflicts with --%s: pass only one", names[0], names[1])
	}
	text := f.fs.Lookup(names[0]).Value.String()
	if names[0] == "time" {
		if t.Time, err = cli.ParseTime(text, time.Now()); err != nil {
			return t, err
		}
		if t.Time.IsZero() {
			return t, cli.InputError("--time %q is before every backup: choose a later time", text)
		}
		return t, nil
	}
	number, _ := loader.ParseNumber(text)
	switch n, err := strconv.ParseInt(number, 10, 64); {
	case err != nil || n < 1:
		return t, cli.InputError("--%s %q must be a number, 1 or greater", names[0], text)
	case names[0] == "index":
		t.Index = balsa.Index(n)
	default:
		t.Revision = n
	}
	return t, nil
}

func (f *archiveFlags) open(a *cli.App, url string) (*node.Archive, node.ArchiveTarget, error) {
	t, err := f.target()
	if err != nil {
		return nil, t, err
	}
	archive, err := archives.Open(offlinecli.Env(a), url, f.identity)
	return archive, t, err
}
