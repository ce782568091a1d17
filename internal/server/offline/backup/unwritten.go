package backup

import (
	"path/filepath"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/server/etcddata"
)

// unwrittenBytesMax bounds the files beside the WAL that IsUnwritten loads into memory. A larger member counts as
// written. etcd allocates 16 MiB for an empty db.
const unwrittenBytesMax = 32 << 20

// IsUnwritten reports whether a data directory has a stopped member, Balsa's or etcd's, to which no client has ever
// written. It is false if the directory cannot be read whole.
func IsUnwritten(dataDir string) bool {
	member, err := filepath.EvalSymlinks(datadir.Nested(dataDir))
	if err != nil || dirBytes(member)-dirBytes(filepath.Join(member, datadir.WALDir)) > unwrittenBytesMax {
		return false
	}
	store, info, err := Read(dataDir, Options{SkipHash: true})
	if err != nil {
		return false
	}
	defer store.Close()
	users := store.Auth()
	if info.Revision > 1 || info.Leases > 0 || len(users.Users())+len(users.Roles()) > 0 {
		return false
	}
	if info.Kind == EtcdDir {
		return lacksV2Keys(dataDir)
	}
	return info.Entries > 0 // a member that has run has entries, unless its log is elsewhere
}

func lacksV2Keys(dataDir string) bool {
	dir, err := etcddata.OpenDir(dataDir, "")
	if err != nil {
		return false
	}
	defer dir.Close()
	log, err := dir.Log()
	return err == nil && !log.V2Keys
}
