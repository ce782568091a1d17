package loader

import (
	"cmp"
	"slices"
	"strings"

	"github.com/balsa-raft/balsa/internal/network/endpoint"
	"github.com/balsa-raft/balsa/internal/server/memberdir"
	"github.com/balsa-raft/balsa/internal/server/offline/backup"
)

// newSearch collects what the settings say about where the member's data may be.
func (r *Draft) newSearch(f *configFile) memberdir.Search {
	in, named := r.in, r.values["data-dir"]
	s := memberdir.Search{
		IsUnwritten: backup.IsUnwritten,
		Name:        r.values["name"].value, Named: namedDir(named), IsFlag: named.origin == fromFlag,
		Fallback: r.values["fallback-data-dir"].value, ConfigFile: in.configFile(), AsEtcd: in.AsEtcd,
		CountsMembers: r.mayNeedSoleMember(), EmptySetting: r.findEmptyValue(f),
	}
	r.addEtcdDirs(&s, f)
	if !in.Temporary {
		r.addOtherDirs(&s, f)
	}
	return s
}

func namedDir(g sourcedValue) memberdir.NamedDir {
	return memberdir.NamedDir{Path: g.value, Where: g.where}
}

// mayNeedSoleMember reports whether the settings have what only the sole member of a cluster may have: no peer port, or
// a peer URL that cannot be dialed.
func (r *Draft) mayNeedSoleMember() bool {
	isUndialable := func(text string) bool {
		u, err := endpoint.InitialPeerURL(strings.TrimSpace(text))
		return err == nil && !endpoint.IsDialable(u)
	}
	urls := r.values["initial-advertise-peer-urls"].value + "," + r.values["initial-cluster"].value
	isSeparator := func(c rune) bool { return c == ',' || c == '=' }
	return strings.Contains(r.values["listen-peer-urls"].value, endpoint.Nowhere) ||
		slices.ContainsFunc(strings.FieldsFunc(urls, isSeparator), isUndialable)
}

// addEtcdDirs adds the directories that etcd would open with these settings. With a configuration file, etcd ignores
// flags and variables, and it never reads BALSA_ variables.
func (r *Draft) addEtcdDirs(s *memberdir.Search, f *configFile) {
	setting := func(name, variable string) string {
		switch {
		case r.in.Embedded: // etcd's embed uses the merged values
			return r.values[name].value
		case f.path != "":
			return f.values[name].value
		case r.values[name].origin == fromFlag:
			return r.values[name].value
		}
		return r.in.getenv(variable)
	}
	if s.Named.Path == "" {
		s.EtcdData = append(s.EtcdData, s.Name+".etcd")
	}
	name := cmp.Or(setting("name", "ETCD_NAME"), "default")
	s.EtcdData = append(s.EtcdData, cmp.Or(setting("data-dir", "ETCD_DATA_DIR"), name+".etcd"))
	s.EtcdWAL = setting("wal-dir", "ETCD_WAL_DIR")
}

// addOtherDirs adds the places where a member's data may be, although the data directory is empty.
func (r *Draft) addOtherDirs(s *memberdir.Search, f *configFile) {
	sources := func(name, variable string) []memberdir.NamedDir {
		all := []memberdir.NamedDir{namedDir(f.values[name])}
		for _, prefix := range []string{"ETCD_", "BALSA_"} {
			all = append(all, memberdir.NamedDir{Path: r.in.getenv(prefix + variable), Where: prefix + variable})
		}
		return slices.DeleteFunc(all, func(d memberdir.NamedDir) bool { return d.Path == "" })
	}
	s.OtherData, s.OtherWAL = sources("data-dir", "DATA_DIR"), sources("wal-dir", "WAL_DIR")
	if s.Fallback != "" {
		s.OtherData = append(s.OtherData, namedDir(r.values["fallback-data-dir"]))
	}
	for _, name := range []string{s.Name, "default"} { // etcdutl does not know the server's name
		s.Restores = append(s.Restores, name+".etcd", name+memberdir.DefaultSuffix)
	}
	if r.in.getenv("ETCD_DATA_DIR") == memberdir.PackageDataDir {
		s.ImageDir = memberdir.PackageDataDir
	}
}

// usePlace applies the choice of the data directory.
func (r *Draft) usePlace(p memberdir.Place) {
	r.settings.Place = p
	r.fail(p.Err)
	if p.Named.Path != "" && !p.FallbackHasMember {
		r.fail(checkDataDirConflict(r.in, r.file))
	}
	if p.IsFallback {
		r.values["data-dir"] = r.values["fallback-data-dir"]
	}
	if p.Concern != "" {
		r.settings.concerns = append(r.settings.concerns, p.Concern)
	}
}
