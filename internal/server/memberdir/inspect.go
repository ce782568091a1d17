package memberdir

import (
	"fmt"
	"slices"
	"strings"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/base/lazyregexp"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/server/settings"
	"github.com/balsa-raft/balsa/vfs"
)

// Inspect is datadir.InspectWithEtcd, except that files which etcdutl has restored beside Balsa's count as Etcd. Any
// others stay Mixed: an etcd that was started there by mistake must not replace Balsa's data.
func Inspect(dir, walDir string) (datadir.State, error) {
	s, err := datadir.InspectWithEtcd(vfs.OS(), dir)
	if s.Kind == datadir.Mixed && (etcdFiles{dir, EtcdWALDir(dir, walDir)}).isRestored() {
		s.Kind = datadir.Etcd
	}
	return s, err
}

// hasData reports whether a directory is the data directory of Balsa or of etcd.
func hasData(dir, walDir string) bool {
	s, _ := Inspect(dir, walDir)
	return s.Member != 0 || slices.Contains([]datadir.Kind{
		datadir.Etcd, datadir.RollingBack, datadir.Moving, datadir.Swapped,
	}, s.Kind)
}

// InspectFor is the inspection of a start. It also finds a directory in which the server would start empty, although
// its settings lead to data elsewhere.
func (p Place) InspectFor(c *settings.Settings) (datadir.State, error) {
	state, err := Inspect(c.Dir, p.EtcdWAL)
	if err != nil {
		return state, err
	}
	if cause := p.checkStrayData(c, state.Kind); cause != nil {
		state.Kind, state.Err = datadir.StrayEtcd, cause
	}
	hasNoMember := state.Kind == datadir.Empty || state.Kind == datadir.Unidentified
	if hasNoMember && c.WALDir != "" && state.LacksIdentity() { // the link to it may be gone too
		var hasWAL bool
		//mutant:false wal-without-its-member-taken-for-empty
		if hasWAL, err = datadir.HasWAL(vfs.OS(), c.WALDir); hasWAL {
			state.Kind = datadir.Unidentified
			state.Err = datadir.Corrupt(fmt.Errorf("--wal-dir %s has a WAL, but %s has no identity file: put the "+
				"member's files back or, if they were deleted on purpose, empty --wal-dir too", c.WALDir, state.Dir))
		}
	}
	return state, err
}

func (p Place) checkStrayData(c *settings.Settings, kind datadir.Kind) error {
	dir := c.Dir
	if kind != datadir.Empty || c.Joins() {
		return nil
	}
	if found, remedy := p.FindOtherData(vfs.OS(), c); found != "" {
		return condition.Invalidf("%s, and this member would start empty in %s: %s, or move that directory away",
			found, dir, remedy)
	}
	//mutant:false empty-setting-bootstraps
	if p.EmptySetting != "" {
		return condition.Invalidf("%s, and this member would bootstrap an empty cluster in %s: fill it in, or "+
			"remove it if the default is meant", p.EmptySetting, dir)
	}
	return nil
}

// Warnings returns the warnings about files in and around the data directory.
func (p Place) Warnings(c *settings.Settings) []string {
	warnings := p.unusedData(c)
	if files := ForeignFiles(c.Dir); len(files) > 0 {
		warnings = append(warnings, "member/ has files that Balsa has not created, and that a restore would "+
			"delete; move them elsewhere: "+strings.Join(files, ", "))
	}
	return warnings
}

// foreignFilesMax bounds the paths in a report. The others are only counted.
const foreignFilesMax = 5

// ForeignFiles returns an operator's files that are among the member's own in member/.
func ForeignFiles(dataDir string) []string {
	paths := datadir.ForeignEntries(vfs.OS(), absPath(datadir.Nested(dataDir)))
	if len(paths) <= foreignFilesMax {
		return paths
	}
	return append(paths[:foreignFilesMax], fmt.Sprintf("and %d more", len(paths)-foreignFilesMax))
}

// unusedData returns a warning if a new member starts although it ignores other data.
func (p Place) unusedData(c *settings.Settings) (warnings []string) {
	if hasData(c.Dir, p.EtcdWAL) {
		return nil
	}
	if found, _ := p.FindOtherData(vfs.OS(), c); found != "" && c.Joins() {
		return []string{found + ": not used, because this member joins a cluster"}
	}
	if found := findNearbyData(c.Dir); found != "" && !c.Joins() {
		return []string{found + ": not used, because a server reads only " + datadir.Nested(c.Dir)}
	}
	return nil
}

// etcdSegment matches the files of etcd's WAL.
var etcdSegment = lazyregexp.New(`^[0-9a-f]{16}-[0-9a-f]{16}\.wal$`)

func hasEtcdDB(fsys vfs.FS, dataDir string) (bool, error) {
	return datadir.Checked(fsys, func(fsys vfs.FS) bool { return datadir.HasEtcdDB(fsys, dataDir) })
}

func hasEtcdWAL(fsys vfs.FS, dir string) (bool, error) {
	names, err := datadir.List(fsys, dir)
	return slices.ContainsFunc(names, etcdSegment().MatchString), err
}
