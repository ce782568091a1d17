// Package balsa replicates an application's state machine across servers with the Raft consensus algorithm. Use it to
// make your own service fault-tolerant: most applications import no other package of this module. Its API is stable:
// a program that follows the manual of one release works with the next, or the changelog has its upgrade step.
//
// Each server implements [StateMachine], which must be deterministic, and calls [Open] with its own Dir and ID and the
// same Members. [Node.Propose] and [Node.Read] work on every member, not only on the leader:
//
//	node, err := balsa.Open(ctx, balsa.Config{Dir: dir, ID: 1, Members: members}, state)
//	defer node.Close()
//	result, err := node.Propose(ctx, 42)        // durable on a quorum, and applied here
//	_, err = node.Read(ctx, balsa.Linearizable) // state now has every acknowledged command
//
// The package's example is the whole program, and docs/start/library.md in the repository is a tutorial.
//
// # Before production
//
//  1. Handle both errors of Propose. After [ErrNotCommitted], retry. After [ErrUnknownOutcome] the command may take
//     effect: read the state first, or use a [Session], which applies a retry exactly once. For a remote client, call
//     [Node.ProposeOnce], and let [Retryable] say whether it resends.
//  2. Set Config.TLS. Without it, anyone who reaches a peer address can read all data and corrupt the cluster.
//  3. Exit when [Node.Done] is closed: the member has stopped, and [Node.Err] says why.
//  4. Change members with [Node.AddMember] and [Node.RemoveMember]. Set Config.AutoReplace to recover from a lost
//     disk. Never start a member on an older copy of its directory.
//  5. Back up with Config.Archive, and restore with [RestoreArchive]. For a single file use [Node.Backup] and
//     [Restore]. After a permanent loss of quorum, [ForceNewCluster] continues from a survivor.
//  6. Monitor [Node.Metrics] and [Node.Events]. Mount package admin for "balsa status" and "balsa doctor".
//  7. Implement [VersionedStateMachine] before you change a command, so that a rolling upgrade is safe.
//
// # When you need more
//
// [Node.WaitLeadership] runs work only on the leader. A [Pipeline] keeps many commands in flight. A [ReadConsistency]
// trades freshness for latency. An [OnDiskStateMachine] keeps its state on disk. [OpenHost] runs thousands of groups in
// one process. [InitDataDir] starts a cluster from another system's data.
//
// # Other packages
//
// An application needs only this one. It may use balsatest and sim to test its state machine, certs to load TLS files,
// trace to export metrics, and admin for the command-line tool; transport/memnet and vfs/memfs are an in-memory network
// and disk. The modules balsaprom and hashicorp have a Prometheus collector and an adapter for hashicorp/raft. Package
// raft is the algorithm alone, and embed and etcdtest run the etcd-compatible server.
package balsa
