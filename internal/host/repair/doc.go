// Package repair finds corruption in a data directory, and repairs the files (ADR 24). It also deletes groups, because
// a member that has removed a group has lost its log just the same (ADR 19). It knows no Raft core.
//
// How a member repairs corruption depends on when it is found:
//
//   - A starting member keeps what it can read (wal.go, snapshots.go), and writes a tombstone with its term, vote and
//     last index (tombstone.go). It gets the rest from the leader or, if there is none, from any peer (fetch.go).
//   - A running member has its state in memory, and its host rewrites the files from that.
package repair
