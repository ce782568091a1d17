// Package lineage decides whether two members, data directories or archives hold the same history (ADR 38). It does no
// I/O. A caller gathers a Record of each side, and acts on the result of Compare.
//
// Raft assumes that two entries with the same index and term are equal. Three events break that assumption:
//
//   - A recovery, a restore or a forced start replaces the cluster. The cluster IDs show that: clusterid.go.
//   - Members with empty disks bootstrap the cluster again, under the same ID. Each data directory has a random
//     incarnation, which the configuration records, so the configurations show that: bootstrap.go, displaced.go.
//   - Disks are reverted, and the members use a term again. Each command has a random number, so the logs show that:
//     log.go.
//
// Compare asks in this order, and returns the first difference. What the callers do with it:
//
//	Fenced          The member stops permanently, or a server is replaced in the recovered cluster.
//	Successor       The member ignores the old cluster. Its uploader may take over the old archive: see Loss.
//	Unrelated       The handshake fails. A server does not join, a recovery makes no plan, and undo fails.
//	OtherBootstrap  The handshake fails, the peer repairs no WAL, the uploader leaves that history alone, undo
//	                fails, and the doctor reports two clusters. Only if it is conclusive does the newer cluster's
//	                member stop, and a recovery pass over its directory.
//	Superseded      The member stops permanently, if the peer has a leader.
//	Forked          A member stops before it follows that peer. Reverted members do not resume, a recovery asks for
//	                --survivor, a salvage does not replay the log, and the uploader starts a new history.
//	Same, Behind    A reverted member may resume, and a recovery may give up its directory.
//	Same, Ahead     The uploader continues the archived history, if the result is conclusive.
//	Unknown         The handshake succeeds, and a salvage replays the log. The uploader continues only a history whose
//	                end it has written itself. Resumption and recovery treat it as Forked.
//
// A handshake compares twice: the configurations (internal/node/handshake), and then the fingerprints
// (internal/host/revert). It looks only for differences, so its usual result is Unknown. Raft does the rest.
//
// These checks look similar, but ask other questions:
//
//   - Package stamp: is a directory an older copy of itself? That concerns one member.
//   - Packages transport and peerquery: is a hello or a response for this cluster? The IDs must be equal, whereas
//     Compare takes zero for unknown.
//   - Package autorestore: have all members staged the same state? The cluster ID is the value of its two-phase commit.
//     Any other log prevents the restore, however the two are related.
//   - Package migration: has etcd run after the point from which Balsa continues? That compares etcd's logs.
//   - Package undo: does a backup have the cluster's keys? A client sees no log, so that is how it finds a clone.
//   - Package archive: is the uploader a clone? That has its original's record, so only the addresses and the
//     original's objection show it.
package lineage
