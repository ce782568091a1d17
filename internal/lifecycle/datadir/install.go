package datadir

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/balsa-raft/balsa/internal/storage/fspath"
	"github.com/balsa-raft/balsa/vfs"
)

// Layout names the entries that record an Install's progress. Each source of data has its own.
type Layout struct {
	// Clearing exists while the old member's files move to Old. It is empty if the source expects no old member.
	Clearing, Old string
	// Filling has the new files while they move into place.
	Filling string
	// Work is deleted at the end. It is Filling, or contains it.
	Work string
	// Scratch, if set, are the only entries of Work to delete, because an operator's directory may have its name.
	Scratch []string
	// Stay are old files that are copied to Old instead of moved, because they keep a member from starting meanwhile.
	Stay []string
}

// The layouts, by source.
var (
	// Replacement has no new files: the member gets its state from its peers.
	Replacement = Layout{Clearing: "discarding", Old: EvidenceDir + "/replaced"}
	// Restore installs a directory that was restored from a backup, automatically or not. Old is for what an
	// interrupted restore by 0.3.0 has left.
	Restore = Layout{Filling: "auto-restore/committed", Work: "auto-restore", Old: "auto-restore/old"}
	// Migration installs a directory that was converted from etcd's.
	Migration = Layout{
		Filling: "migration/committed", Work: "migration",
		Scratch: []string{"vote", "vote.new", "prepared", "new", LockName, "committed"},
	}
	// EtcdRestore makes way for the migration of files that etcdutl has restored beside a member's.
	EtcdRestore = Layout{Clearing: "migration/replaced", Old: "migration/replaced"}
	// Rollback makes way for etcd's files. Package migration moves those, because their WAL may be elsewhere.
	Rollback = Layout{Clearing: "rollback.ready", Old: "rollback.ready/old", Work: "rollback.tmp"}
)

// Install replaces the member in a data directory. The directory itself may be a mount point, so it cannot be renamed.
//
//  1. The caller builds the new directory in a subdirectory.
//  2. Commit renames that. Up to here a crash leaves the old member; from here Finish completes the installation.
//  3. The old member's files move aside, its identity first. Nothing is deleted, and other files stay.
//  4. The new files move into place, the identity last.
//
// The caller holds the directory's lock, or otherwise excludes other processes.
type Install struct {
	FS  vfs.FS
	Dir string
	Layout
}

func (in Install) path(name string) string { return fspath.Join(in.Dir, name) }

func (in Install) has(name string) (bool, error) {
	if name == "" {
		return false, nil
	}
	return exists(in.FS, in.path(name))
}

// IsCommitted reports whether Commit has returned, and Finish has not moved all files.
func (in Install) IsCommitted() (bool, error) {
	clearing, err := in.has(in.Clearing)
	filling, errFilling := in.has(in.Filling)
	return clearing || filling, errors.Join(err, errFilling)
}

// Commit makes the directory at built, which must be complete and durable, the future contents of Dir.
func (in Install) Commit(built string) error {
	if in.Clearing != "" {
		return Rename(in.FS, built, in.path(in.Clearing))
	}
	return Rename(in.FS, built, in.path(in.Filling))
}

// Finish completes an installation that is committed. Otherwise it does nothing.
func (in Install) Finish() error {
	clearing, err := in.has(in.Clearing)
	if clearing {
		err = in.Clear()
		if err == nil {
			err = Rename(in.FS, in.path(in.Clearing), in.path(in.Filling))
		}
	}
	filling, errFilling := in.has(in.Filling)
	if err := errors.Join(err, errFilling); err != nil || !filling {
		return err
	}
	if err := in.Fill(in.Dir); err != nil {
		return errorf("move the new files into %s: %w", in.Dir, err)
	}
	return in.RemoveWork()
}

// RemoveWork deletes the temporary files.
func (in Install) RemoveWork() error {
	work := in.path(in.Work)
	if in.Scratch == nil {
		return RemoveAll(in.FS, work)
	}
	if err := removeEach(in.FS, work, in.Scratch); err != nil {
		return err
	}
	if !IsLink(work) {
		_ = in.FS.Remove(work) // anything else in it is the operator's
	}
	return in.FS.SyncDir(in.Dir)
}

// Clear moves the old member's files to Old. It can be repeated after a crash. From a subdirectory it moves only the
// files that Balsa has created, unless also names that entry.
func (in Install) Clear(also ...string) error {
	present, err := in.FS.List(in.Dir)
	if err == nil {
		err = in.FS.MkdirAll(in.path(in.Old))
	}
	moved, errMoved := List(in.FS, in.path(in.Old))
	err = errors.Join(err, errMoved)
	others := slices.DeleteFunc(slices.Clone(also), func(name string) bool { return slices.Contains(Entries(), name) })
	for _, name := range append(Entries(), others...) {
		from, to := in.path(name), fspath.Join(in.Dir, in.Old, name)
		// isMovedFile: Old has the original already, so the file here is a new one, and must not overwrite it.
		isMovedFile := false
		if err == nil && slices.Contains(moved, name) && !IsLink(from) {
			isMovedFile, err = isFile(in.FS, from)
		}
		if err == nil && isMovedFile && slices.Contains(also, name) { // it may be an application's
			isMovedFile, err = isMetadata(in.FS, from)
			isMovedFile = isMovedFile && slices.Contains(Entries(), name)
		}
		switch {
		case err != nil, !slices.Contains(present, name), name == in.Clearing, strings.HasPrefix(in.Old, name+"/"):
		case slices.Contains(in.Stay, name):
			err = Copy(in.FS, from, to)
		// These were moved, and then recreated before a crash.
		case isMovedFile, name == MirrorDir && len(in.Stay) == 0 && slices.Contains(moved, IdentityName):
			err = removeOwn(in.FS, from)
		case !slices.Contains(also, name):
			err = MoveOwn(in.FS, from, to)
		case name == WALDir: // it may be a mount point, or have etcd's WAL too
			err = MoveFiles(in.FS, from, to, segmentPrefix+"*")
		case slices.Contains(Volumes(), name) && IsLink(from): // the next member uses the same disk
			err = moveEachKeeping(in.FS, from, to)
		default:
			err = moveKeeping(in.FS, from, to)
		}
	}
	return err
}

// Fill moves the new files into dir. The identity and its mirror are last, because either makes it a member's.
func (in Install) Fill(dir string) error {
	names, err := in.FS.List(in.path(in.Filling))
	if err != nil {
		return err
	}
	names = slices.DeleteFunc(names, func(name string) bool { return name == LockName || name == PlanName })
	last := []string{IdentityName, MirrorDir}
	//mutant:skip identity-installed-first
	slices.SortStableFunc(names, func(a, b string) int { return slices.Index(last, a) - slices.Index(last, b) })
	return moveAll(in.FS, in.path(in.Filling), dir, names)
}

// Owner says whose the entries of a data directory are that Balsa has not created.
type Owner int

const (
	// OfStateMachine entries may be state, and move aside with the member. They are never deleted.
	OfStateMachine Owner = iota
	// OfOperator entries, such as a server's certificates, stay.
	OfOperator
)

// Replace makes dir an empty data directory with the identity id, and marks it with ReplacingName. It locks dir, calls
// await, and changes nothing if that fails. The member's files replace those that the last replacement has kept.
// After a crash the directory is unchanged, complete, or Discarding.
func Replace(fsys vfs.FS, dir string, id Identity, others Owner, await func() error) error {
	if err := fsys.MkdirAll(dir); err != nil {
		return errorf("balsa: create the data directory: %w", err)
	}
	lock, err := Lock(fsys, dir)
	if err != nil {
		return err
	}
	defer lock.Close()
	if err := checkOwner(fsys, dir, id); err != nil {
		return err
	}
	//mutant:later 3 directory-discarded-before-the-wait
	if err := await(); err != nil {
		return err
	}
	in := Install{fsys, dir, Replacement}
	err = in.discard(others == OfStateMachine)
	//mutant:later replacement-identity-before-its-marker
	if err == nil {
		err = SetMarker(fsys, in.path(ReplacingName), true)
	}
	//mutant:later replacement-unmarked-before-its-identity
	if err == nil {
		_, err = Open(fsys, dir, id)
	}
	if err == nil {
		err = SetMarker(fsys, in.path(in.Clearing), false)
	}
	if err != nil {
		return errorf("balsa: replace the data directory %s: %w", dir, err)
	}
	return nil
}

// checkOwner fails if dir is, or may be, another member's. A missing or corrupt identity is a reason to replace it.
func checkOwner(fsys vfs.FS, dir string, id Identity) error {
	var m Manifest
	isIdentified, err := Checked(fsys, func(fsys vfs.FS) bool {
		var err error
		m, err = ReadManifest(fsys, dir)
		return err == nil
	})
	if err != nil {
		return errorf("balsa: %s was not replaced, because its owner is unknown: make it readable, or use an empty "+
			"directory: %w", dir, err)
	}
	if isIdentified && (m.Member != id.Member || m.ClusterID != id.ClusterID) {
		return fmt.Errorf("balsa: %s belongs to member %x of cluster %x, and was not replaced: use this member's own "+
			"data directory", dir, uint64(m.Member), m.ClusterID)
	}
	return nil
}

// discard clears a directory that has a member's data. With all, unknown entries move too.
func (in Install) discard(all bool) error {
	names, err := in.FS.List(in.Dir)
	isData := func(name string) bool { return slices.Contains(dataEntries(), name) }
	if err != nil || !slices.ContainsFunc(names, isData) {
		return err
	}
	if !slices.Contains(names, in.Clearing) { // otherwise Old has the first part of these files
		if err := in.removeOld(all); err != nil {
			return err
		}
	}
	//mutant:earlier discard-marked-before-old-files-are-removed
	if err := SetMarker(in.FS, in.path(in.Clearing), true); err != nil {
		return err
	}
	return in.Clear(slices.DeleteFunc(names, func(name string) bool {
		// A rollback looks for these where they are.
		stays := name == LockName || IsSystemFile(name) || IsKept(name)
		//mutant:false 1 replacement-moves-other-files
		return !all || stays
	})...)
}

// removeOld deletes the member's files that the last replacement has kept. Up to 0.6.0, a server has put an operator's
// files there too.
func (in Install) removeOld(all bool) error {
	if all {
		return in.emptyOld()
	}
	old := in.path(in.Old)
	for _, name := range Entries() {
		if err := removeOwn(in.FS, fspath.Join(old, name)); err != nil {
			return err
		}
	}
	return nil
}
