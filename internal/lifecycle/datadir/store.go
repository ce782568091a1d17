package datadir

import (
	"path"

	"github.com/balsa-raft/balsa/internal/storage/fspath"
	"github.com/balsa-raft/balsa/vfs"
)

// ownerFile is in StoreDir, and has the identity of the directory that has created the store.
var ownerFile = File{Name: "owner", Noun: "a store owner", Magic: "BALSAOW1", BodyBytes: identityBytes}

// ClaimStore records the directory's identity in its store, if it has a store without a valid record. Otherwise the
// store of another cluster would be accepted as this member's whenever the log has an entry with its index and term.
func ClaimStore(fsys vfs.FS, dir string) error {
	s, err := Inspect(fsys, dir)
	has, _ := exists(fsys, fspath.Join(dir, StoreDir))
	isUnclaimed := has && s.StoreOwner == (Identity{})
	if err != nil || s.Err != nil || !isUnclaimed {
		return err
	}
	return ownerFile.Write(fsys, fspath.Join(dir, StoreDir), s.Identity.body())
}

// FindStores returns the subdirectories that have a store, unless that is known to be another member's. An
// application that opens the store itself may have chosen another name than StoreDir.
func FindStores(fsys vfs.FS, dir string) (paths []string) {
	own, _ := ReadManifest(fsys, dir)
	if dataDir := dataDirOf(fsys, dir); dataDir != dir {
		paths = storesIn(fsys, dataDir, own)
	}
	return append(paths, storesIn(fsys, dir, own)...)
}

func storesIn(fsys vfs.FS, dir string, own Manifest) (paths []string) {
	names, _ := fsys.List(dir)
	for _, name := range names {
		has, _ := hasFile(fsys, fspath.Join(dir, name), fspath.Base(Stores))
		body, err := ownerFile.Read(fsys, fspath.Join(dir, name))
		isForeign := err == nil && identityOf(body).Incarnation != own.Incarnation
		isTemporary := path.Ext(name) == ".tmp"
		if has && !isForeign && !isTemporary {
			paths = append(paths, fspath.Join(dir, name))
		}
	}
	return paths
}

// StorePath returns the store of a stopped member: StoreDir or, if that does not exist, the only other one.
func StorePath(fsys vfs.FS, dir string) (string, error) {
	dir, err := Find(fsys, dir)
	standard := fspath.Join(dir, StoreDir)
	if err != nil {
		return standard, err
	}
	if has, err := exists(fsys, standard); has || err != nil {
		return standard, err
	}
	if found := FindStores(fsys, dir); len(found) == 1 {
		return found[0], nil
	}
	return standard, nil
}
