package etcddata

import "syscall"

// dropPages releases the pages of bbolt's read-only mapping. They stay in the page cache. Otherwise a scan would make
// the resident memory as large as the file.
func (db *DB) dropPages() {
	_, _, _ = syscall.Syscall(syscall.SYS_MADVISE, db.bolt.Info().Data, uintptr(db.mapped), syscall.MADV_DONTNEED)
}
