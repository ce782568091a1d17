package osfile

// FileID is what a file keeps for life, and no copy of it can be given. A zero field is unknown.
type FileID struct {
	Inode uint64
	Born  int64 // in nanoseconds
}

// IDOf returns the fields that the file system is known to keep across a remount. Others, such as FUSE, NFS and FAT,
// may make them up.
func IDOf(path string) (id FileID) {
	keepsInode, keepsBirth := durableFields(path)
	if inode, _, ok := Inode(path); ok && keepsInode {
		id.Inode = inode
	}
	if keepsBirth {
		id.Born = BirthTime(path)
	}
	return id
}

// Differs reports whether two IDs provably belong to different files. Neither field is enough: a new file may reuse
// an inode number, and the clock of birth times ticks only every few milliseconds.
func (id FileID) Differs(other FileID) bool {
	isBornApart := id.Born != 0 && other.Born != 0 && id.Born != other.Born
	return isBornApart || id.Inode != 0 && other.Inode != 0 && id.Inode != other.Inode
}
