package memberdir

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/vfs"
)

// The package's configuration file names the data directory. But an upgrade keeps an edited file, and the unit of 0.6.0
// overrides that file with --data-dir. So the file may name no directory, or one that the member has never used. The
// unit's --fallback-data-dir lets such a member find its data.

// PackageFile and PackageDataDir are the configuration file and the data directory of the installed service.
const PackageFile, PackageDataDir = "/etc/balsa/balsa.yaml", "/var/lib/balsa"

// chooseFallback chooses between a named directory and a fallback that has a member.
func (p *Place) chooseFallback() error {
	named, fallback := p.Named, p.Fallback
	if datadir.IsSameDir(named.Path, fallback) {
		return nil
	}
	remedy := "correct the setting, or stop the member and move its files"
	has, err := hasMemberFiles(vfs.OS(), named.Path)
	if !has && err != nil {
		return condition.Invalidf("%s names %s, which may have newer data than the member in %s (%v): give this "+
			"user access to it, or correct the setting", named.Where, named.Path, fallback, err)
	}
	if has {
		if !isOutdatedBy(named.Path, fallback) {
			return condition.Invalidf(`%s names %s, but %s has a member's data too: compare them with `+
				`"balsa snapshot status DIR", and move the outdated member away`, named.Where, named.Path, fallback)
		}
		remedy = named.Path + " has older data, so correct the setting"
	}
	p.Dir, p.IsFallback = fallback, true
	p.Concern = fmt.Sprintf("%s names %s, but the member is in %s, and keeps running there: %s", named.Where,
		named.Path, fallback, remedy)
	return nil
}

// isOutdatedBy reports whether old has the source or a copy of the member in current, which has started since.
// Another member may have the real data, however old it is: the member in current may have bootstrapped empty.
func isOutdatedBy(old, current string) bool {
	oldState, errOld := Inspect(old, "")
	state, err := Inspect(current, "")
	if errOld != nil || err != nil {
		return false
	}
	isSource := oldState.Kind == datadir.Etcd && state.Origin.Kind != 0
	isCopy := oldState.Member != 0 && oldState.Identity == state.Identity
	return (isSource || isCopy) && modTime(datadir.EpochPath(state.Dir)).After(lastUse(old))
}

// lastUse returns when Balsa or etcd has last run in a data directory, or when the directory was copied or restored.
func lastUse(dataDir string) (last time.Time) {
	for _, name := range []string{datadir.EpochPath(dataDir), datadir.Nested(dataDir), datadir.DBPath(dataDir)} {
		if t := modTime(name); t.After(last) {
			last = t
		}
	}
	return last
}

func modTime(name string) time.Time {
	info, err := os.Stat(name)
	if datadir.IsPlaceholderLink(name) { // its target is always new
		info, err = os.Lstat(name)
	}
	if err != nil {
		return time.Time{}
	}
	return info.ModTime()
}

// serviceDirOf returns the directory of the installed service if configFile is the package's file, or else "". The
// installation may be mounted below another root, as in a rescue system.
func serviceDirOf(configFile string) string {
	root, isPackaged := strings.CutSuffix(absPath(configFile), PackageFile)
	if !isPackaged {
		return ""
	}
	if _, err := os.Lstat(root + PackageDataDir); errors.Is(err, os.ErrNotExist) {
		return ""
	}
	return root + PackageDataDir
}

// CheckServiceDir fails if these are the settings of the installed service, and lack its data directory. A command
// would then work on a directory that the service never opens.
func (p Place) CheckServiceDir() error {
	if p.serviceDir == "" || p.HasData {
		return nil
	}
	return condition.Invalidf(`the configuration file has no data-dir, so this command would use %s, but `+
		`balsa.service uses %s: add "data-dir: %[2]s" to the file, or pass --data-dir`, p.Dir, p.serviceDir)
}
