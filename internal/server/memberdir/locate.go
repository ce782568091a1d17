package memberdir

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/base/oserr"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/vfs"
)

// DefaultSuffix follows the member's name in the default data directory.
const DefaultSuffix = ".balsa"

// Search is what the settings say about where a member's data may be. Package loader fills it, and reads none of it.
type Search struct {
	Name       string   // the member's
	Named      NamedDir // --data-dir, if it is set
	IsFlag     bool     // Named is from the command line, which overrides Fallback
	Fallback   string   // --fallback-data-dir
	ConfigFile string
	AsEtcd     bool // the binary was invoked as etcd, whose scripts expect a new data directory at NAME.etcd
	// CountsMembers asks for Place.Members, which takes a read of the whole WAL.
	CountsMembers bool

	// The rest matters only to a server that would start empty: see FindOtherData.
	EtcdData            []string   // the directories that etcd would open with these settings
	EtcdWAL             string     // etcd's --wal-dir
	OtherData, OtherWAL []NamedDir // from the file and the variables, also if they are overridden
	Restores            []string   // where a restore without --data-dir puts the member
	// ImageDir is set in the Dockerfile's image, whose variable names it. Only the image's own user can read it.
	ImageDir string
	// EmptySetting describes a setting that is empty, and decides where the server finds its data or its cluster.
	EmptySetting string
	// IsUnwritten reads one of these directories, and reports whether no client has ever written to its member.
	IsUnwritten func(dir string) bool
}

// NamedDir is a directory, and the flag, variable or line of a file that names it.
type NamedDir struct{ Path, Where string }

// Place is the data directory that Locate has chosen, and what it had at that time.
type Place struct {
	Search
	Dir string
	// Err says why the settings leave the directory in doubt. Concern is a warning about the choice.
	Err     error
	Concern string

	IsFallback        bool // Dir is Search.Fallback
	FallbackHasMember bool // false also if Named is a flag, or is not set
	// HasData means that Balsa or etcd has initialized Dir. The bootstrap settings then cannot keep the server from
	// starting.
	HasData bool
	Member  uint64 // its ID, or zero
	Members int    // with CountsMembers, the size of its cluster; zero if unknown

	serviceDir string // see CheckServiceDir
}

// Locate chooses a server's data directory. It changes nothing.
func Locate(s Search) Place {
	p := Place{Search: s, Dir: s.Named.Path}
	switch {
	case p.Dir == "" && s.Fallback == "":
		p.Dir, p.serviceDir = s.defaultDir(), serviceDirOf(s.ConfigFile)
	case p.Dir == "":
		p.Dir, p.IsFallback = s.Fallback, true
	case s.Fallback != "" && !s.IsFlag:
		// If the fallback cannot be read, only a member that has data starts: see FindOtherData.
		if p.FallbackHasMember, _ = hasMemberFiles(vfs.OS(), s.Fallback); p.FallbackHasMember {
			p.Err = p.chooseFallback()
		}
	}
	p.HasData = hasData(p.Dir, s.EtcdWAL)
	if _, id, err := balsa.DataDirOwner(p.Dir); err == nil {
		p.Member = uint64(id)
	}
	if s.CountsMembers {
		if dir, err := node.InspectDataDir(node.Config{Dir: p.Dir}); err == nil {
			p.Members = len(dir.Members)
		}
	}
	return p
}

// defaultDir returns the data directory if no setting names one.
func (s Search) defaultDir() string {
	own, etcds := s.Name+DefaultSuffix, s.Name+".etcd"
	_, err := os.Lstat(own) // an empty one may be the volume that is meant for the data
	prefersEtcds := s.AsEtcd && errors.Is(err, os.ErrNotExist)
	// Beside a member that is corrupt or unreadable, etcd's directory has older data.
	isUsed, err := hasMemberFiles(vfs.OS(), own)
	isUnused := !isUsed && (err == nil || errors.Is(err, oserr.NotDir))
	if prefersEtcds || isUnused && hasData(etcds, s.EtcdWAL) {
		return etcds
	}
	return own
}

func absPath(dir string) string {
	path, err := filepath.Abs(dir)
	if err != nil { // the working directory is gone
		return filepath.Clean(dir)
	}
	return path
}
