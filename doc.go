// Package balsa replicates an application's state machine across servers with the Raft consensus algorithm. Its API is
// stable: code that compiles with one release compiles with the later ones.
//
// Each server runs the same application, which implements [StateMachine] and opens a [Node]. Each node is a member of
// the cluster, and serves both calls whether or not it is the leader:
//
//   - [Node.Propose] replicates a command. It returns the command's result once a quorum has the command on disk and
//     this member has applied it.
//   - [Node.Read] waits until this member's state machine is as fresh as the caller requires. The application then
//     reads its own data.
//
// # Getting started
//
// This cluster has a single member, so the program runs as it is. For three servers, Members lists all three, and is
// the same on each of them. docs/start/library.md in the repository has such a program.
//
//	package main
//
//	import (
//		"context"
//		"encoding/json"
//		"fmt"
//		"io"
//		"iter"
//		"log"
//
//		"github.com/balsa-raft/balsa"
//	)
//
//	// counter is replicated: a command is a number to add, its result the new sum.
//	type counter struct{ sum int }
//
//	func (c *counter) Apply(batch iter.Seq[balsa.Entry[int, int]]) error {
//		for e := range batch {
//			c.sum += e.Command
//			e.Reply(c.sum)
//		}
//		return nil
//	}
//
//	func (c *counter) Snapshot() (func(io.Writer) error, error) {
//		sum := c.sum // a copy: Apply continues while it is written
//		return func(w io.Writer) error { return json.NewEncoder(w).Encode(sum) }, nil
//	}
//
//	func (c *counter) Restore(r io.Reader) error { return json.NewDecoder(r).Decode(&c.sum) }
//
//	func main() {
//		ctx := context.Background()
//		node, err := balsa.Open(ctx, balsa.Config{
//			Dir:     "counter-data",
//			ID:      1, // with three servers each has its own, and all have the same Members
//			Members: []balsa.Member{{ID: 1, Address: "127.0.0.1:7001"}},
//		}, &counter{})
//		if err != nil {
//			log.Fatal(err)
//		}
//		defer node.Close()
//
//		sum, err := node.Propose(ctx, 42) // on any member
//		if err != nil {
//			log.Fatal(err)
//		}
//		fmt.Println(sum.Value) // prints 42, the next time 84
//	}
//
// # Errors and retries
//
// Propose has three outcomes:
//
//   - A [Result]: the command is committed, and durable on a quorum.
//   - An error that wraps [ErrNotCommitted]: the command has no effect, now or later. It is safe to retry.
//   - An error that wraps [ErrUnknownOutcome]: the command may have taken effect, or may still do so. Read the state
//     before you retry. This happens if the context ends or the node stops first, or if this member lags so far that it
//     installs a snapshot which may contain the command.
//
// If a leader change has certainly lost a command, the node retries it by itself.
//
// A [Pipeline] keeps many commands in flight, in order, without a goroutine for each.
//
// A [Session] makes retries idempotent: its commands can be proposed again on any member, even by another process, and
// are applied exactly once. Use one if the caller must learn the outcome after a timeout or its own crash.
//
// # State machines
//
// Every member applies the same commands in the same order, so all members reach the same state. That requires a
// deterministic state machine: it must not depend on a clock, on randomness or on map iteration order. Package
// balsatest checks a state machine against this contract, and package sim runs clusters of it under faults.
//
// An in-memory state machine is restored from the newest snapshot at each start, and then replays the log after it. One
// that keeps its state on disk also implements [Durable].
//
// When an application's commands change, its state machine implements [Versioned], so that old and new binaries work
// together during a rolling upgrade.
//
// # Read consistency
//
// A [Linearizable] read sees every command whose Propose returned, on any member, before the read started. Other
// levels, such as [Monotonic] and [Local], have lower latency and may return stale data.
//
// # Membership changes
//
// [Node.AddMember] and [Node.RemoveMember] change one member, and are safe to call concurrently.
// [Node.ChangeMembers] adds, removes and replaces members while the cluster serves requests. A new server starts with
// Config.Listen instead of Config.Members, and waits to be added.
//
// A member that has lost its data directory has forgotten what it acknowledged. It must not restart with an empty
// directory or an older copy. An empty directory is detected, and the member stops with [ErrReplaced]. A copy is
// detected only by a peer that has seen the later state: see [Config].
//
// # Backup and disaster recovery
//
// [Node.Backup] writes a backup of a running cluster, and [Restore] bootstraps a new cluster from it. After a permanent
// loss of quorum, [ForceNewCluster] turns a surviving member into a new cluster.
//
// # Multi-Raft
//
// [OpenHost] starts a process for thousands of Raft groups, which share one WAL and one connection to each peer. [Join]
// makes the host a member of a group, and returns that group's Node.
//
// # Failures
//
// A member stops after a failed write to its WAL, or an error from its state machine. [Node.Done] is then closed, and
// [Node.Err] returns the cause.
//
// # Monitoring
//
// [Node.Events] reports changes of leader, membership and health. [Node.Metrics] exports counters and gauges to any
// monitoring system.
//
// # Security
//
// With Config.TLS the members use mutual TLS: they encrypt their traffic, and accept only peers with a certificate from
// the cluster's CA. Without it, anyone who can reach the peer addresses can read all data and corrupt the cluster.
package balsa
