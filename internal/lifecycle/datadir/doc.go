// Package datadir defines the layout of a member's data directory. It has the names of the entries, and reads and
// writes the small metadata files. The WAL, the snapshots and the store have packages of their own.
//
// [Inspect] says what state a directory is in, and [Install] is the only way to replace the member in it.
package datadir
