package etcdtool

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/balsa-raft/balsa/internal/server/loader"
	"github.com/balsa-raft/balsa/internal/server/offline"
)

// completeFlags checks the flags, and sets those whose defaults differ from balsa's.
func (u *etcdutl) completeFlags(fs *pflag.FlagSet) error {
	bumps := text(fs, "bump-revision") != "0"
	if bumps != isOn(fs, "mark-compacted") {
		return rejection{badArgs("--mark-compacted required if --revision-bump > 0")}
	}
	if bumps && isOn(fs, "exact-copy") {
		return rejection{badArgs("--exact-copy conflicts with --bump-revision: pass only one of them")}
	}
	if !u.hasVariable("NAME", "INITIAL_CLUSTER", "INITIAL_ADVERTISE_PEER_URLS") {
		if err := checkMembers(fs); err != nil {
			return rejection{failure(err)}
		}
		set(fs, "initial-cluster", text(fs, "initial-cluster"))
		set(fs, "initial-advertise-peer-urls", text(fs, "initial-advertise-peer-urls"))
	}
	if text(fs, "data-dir") != "" || u.hasVariable("NAME", "DATA_DIR") {
		return nil
	}
	name := text(fs, "name")
	if offline.IsBalsaDir(name + ".balsa") {
		return fmt.Errorf("%s.balsa exists, and a server would prefer it to %[1]s.etcd: move it away, or set "+
			"--data-dir", name)
	}
	set(fs, "data-dir", name+".etcd")
	return nil
}

// serverFlagsOf returns the flags that are set, and that a server has too.
func serverFlagsOf(fs *pflag.FlagSet) map[string]string {
	flags := map[string]string{}
	fs.VisitAll(func(f *pflag.Flag) {
		if f.Changed && loader.IsFlag(f.Name) {
			flags[f.Name] = f.Value.String()
		}
	})
	return flags
}

// hasVariable reports whether a BALSA_ variable may provide one of these settings.
func (u *etcdutl) hasVariable(names ...string) bool {
	isSet := func(name string) bool { return u.app.Getenv("BALSA_"+name) != "" }
	return isSet("CONFIG_FILE") || slices.ContainsFunc(names, isSet)
}

func checkMembers(fs *pflag.FlagSet) error {
	all, own := listedURLs(fs)
	if err := cmp.Or(checkURLs(advertisedURLs(fs)), checkURLs(all)); err != nil {
		return err
	}
	if len(own) == 0 {
		return fmt.Errorf("couldn't find local name %q in the initial cluster configuration", text(fs, "name"))
	}
	slices.Sort(all)
	if len(slices.Compact(all)) < len(all) {
		pairs := slices.Sorted(strings.SplitSeq(text(fs, "initial-cluster"), ","))
		return fmt.Errorf("initial cluster %s has duplicate url", strings.Join(pairs, ","))
	}
	return nil
}

func advertisedURLs(fs *pflag.FlagSet) []string {
	return slices.Sorted(strings.SplitSeq(text(fs, "initial-advertise-peer-urls"), ","))
}

func listedURLs(fs *pflag.FlagSet) (all, own []string) {
	for _, pair := range strings.FieldsFunc(text(fs, "initial-cluster"), func(r rune) bool { return r == ',' }) {
		name, peerURL, _ := strings.Cut(strings.TrimSpace(pair), "=")
		all = append(all, peerURL)
		if name == text(fs, "name") {
			own = append(own, peerURL)
		}
	}
	return all, own
}
