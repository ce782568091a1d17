// Package vfs is the file system interface of Balsa's storage: a few operations, each with a stated durability
// guarantee, so that the operating system and a simulated disk (package memfs) are interchangeable. This package is
// stable.
//
// Durability means surviving a crash of the host. A file's bytes are durable once File.Sync has returned. A directory
// entry is durable once FS.SyncDir of that directory has returned. Rename is atomic, but not durable until then. A
// failed call leaves the file's unsynced contents unknown; Balsa never retries.
package vfs

import "io"

// FS is a tree of files. Names are slash-separated paths. An FS is safe for concurrent use.
type FS interface {
	// Create creates an empty file, open for reading and writing. It fails with fs.ErrExist if name exists.
	Create(name string) (File, error)
	// Open opens a file for reading and writing; it fails with fs.ErrNotExist if there is none.
	Open(name string) (File, error)
	// Remove deletes a file.
	Remove(name string) error
	// Rename renames a file, replacing any file that has the new name.
	Rename(from, to string) error
	// List returns the names in a directory, sorted.
	List(dir string) ([]string, error)
	// MkdirAll creates a directory and its parents, and makes their entries durable.
	MkdirAll(dir string) error
	// SyncDir makes the entries of a directory durable.
	SyncDir(dir string) error
	// Lock locks the named file for this process until the Closer is closed, or fails at once with an error that wraps
	// ErrLocked. The lock is released when the process exits or crashes.
	Lock(name string) (io.Closer, error)
}

// File is an open file. ReadAt may be called while other calls run; at most one WriteAt, Sync, Truncate or
// Allocate runs at a time.
type File interface {
	io.ReaderAt
	io.WriterAt
	io.Closer
	// Sync makes the file's contents and size durable (fdatasync). After an error, the state of everything written
	// since the last successful Sync is unknown, even if a later Sync succeeds.
	Sync() error
	// Truncate sets the file's size; new bytes are zero.
	Truncate(size int64) error
	// Allocate extends the file to the given size if it is smaller, and reserves disk space for all of it, so that
	// writes into it cannot fail with ENOSPC. It fails with errors.ErrUnsupported where preallocation is not available.
	Allocate(size int64) error
	// Size is the file's size in bytes.
	Size() (int64, error)
}
