// Package datadir defines the layout of a member's data directory. It has the names of the entries, and reads and
// writes the small metadata files. The WAL, the snapshots and the store have packages of their own.
//
// [Inspect] returns a [State]: all that a member knows of itself. [Table] has a row for each entry, and [Facts] takes
// anything new. [Install] is the only way to replace the member in a directory.
package datadir
