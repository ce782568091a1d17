package host

import (
	"errors"
	"io/fs"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/base/dirpin"
	"github.com/balsa-raft/balsa/internal/base/remedy"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/storage/fspath"
)

// stopIfWiped stops the host if its directory was emptied or exchanged. A repair would leave files without an identity,
// on which no member can start.
func (h *Host) stopIfWiped() bool {
	if h.stopIfDirLost() {
		return true
	}
	_, err := datadir.ReadManifest(h.config.FS, h.config.Dir)
	wiped := errors.Is(err, fs.ErrNotExist)
	if wiped {
		h.haltDeleted(err)
	}
	return wiped
}

func (h *Host) haltDeleted(cause error) {
	h.halt("stopped this member: its data directory was deleted",
		condition.New(condition.Lost, cause, remedy.Join(
			remedy.Do(remedy.MountVolume, "Mount its volume, "),
			remedy.Do(remedy.ReplaceMember, "or replace this member")), ErrCorrupt, ErrDataDirLost))
}

// pin extends the lock's protection to the WAL's directory, which may be a mount point of its own.
func (h *Host) pin() {
	if lock, ok := h.lock.(dirpin.Pinned); ok {
		lock.Pin(fspath.Join(h.config.Dir, datadir.WALDir))
	}
}

// stopIfDirLost stops the host if the path of its directory now leads to another one. The file system rejects new files
// there, but writes to the open WAL would still be acknowledged, and the next start would not find them.
func (h *Host) stopIfDirLost() bool {
	lock, ok := h.lock.(dirpin.Pinned)
	if !ok {
		return false
	}
	err := lock.Verify()
	if errors.Is(err, fs.ErrNotExist) {
		h.haltDeleted(err)
	} else if err != nil {
		h.halt("stopped this member: its data directory was exchanged", err)
	}
	return err != nil
}
