// Package revert detects a data directory that was reverted to an older copy, and the forked logs that can follow
// (docs/adr/0026). It also stores why a member has stopped permanently. A Detector is safe for concurrent use, and a
// Group belongs to the shard.
//
// A WAL batch is identified by its position and by the start that wrote it, as a Raft entry is by index and term. A
// member sends the stamp of its latest durable batch with its packets, and each peer returns the highest one in every
// handshake. If the WAL ends before that position, or another start wrote it, the directory has lost durable data.
//
// A member checks only itself, and stops only on proof: a stamp that is older than its stored starts passes.
package revert
