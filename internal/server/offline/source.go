package offline

import (
	"path/filepath"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/server/etcddata"
	"github.com/balsa-raft/balsa/vfs"
)

// SourceOf returns the data directory for member/snap/db of a Balsa server, or else path. That file is missing, or
// holds no data.
func SourceOf(path string) string {
	file, err := filepath.Abs(path)
	member := filepath.Join(file, "..", "..")
	dir := filepath.Dir(member)
	if err == nil && file == filepath.Join(etcddata.SnapDir(dir), "db") && IsBalsaDir(dir) {
		return dir
	}
	isRenamed := file == filepath.Join(member, datadir.SnapDir, "db") && IsBalsaDir(member) // as in member.bak
	if isRenamed && !datadir.MayHaveKeys(vfs.OS(), file) {
		return member
	}
	return path
}

// IsBalsaDir reports whether dir is a data directory of Balsa, and not of etcd.
func IsBalsaDir(dir string) bool {
	_, _, err := balsa.DataDirOwner(dir)
	return err == nil && !etcddata.IsDir(dir)
}
