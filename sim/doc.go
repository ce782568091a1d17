// Package sim is a deterministic simulator: it runs a whole cluster in one goroutine, and one seed determines the run.
// Use it in your tests, to run your state machine under crashes, partitions and disk faults. This package is stable.
//
// The members run Balsa's real code: each is opened on an in-memory disk, joins a group, and is stepped one
// component at a time. The simulator replaces everything around them: the clock, the network, the disks, the clients,
// and the scheduler.
//
// For a while the simulator injects faults. Members crash at any moment, even in the middle of a write. Disks, links
// and processes become slow or fail. The simulator checks the safety properties after every step. At the end it heals
// all faults and checks liveness.
//
// The same seed gives the same run, so one number reproduces a failure:
//
//	go test ./sim -seeds=1000             # many runs
//	go test ./sim -run Seeds -seed=42 -v  # replay one, step by step
//
// # Many groups
//
// With the workload "groups" each member is a host with many groups, which are created, quiesce, move and are removed,
// under the same faults. Package internal/sim/groups says what is checked.
//
//	go test ./sim -run Seeds -workload=groups -seeds=1000
//
// # Testing your own state machine
//
// Test runs the simulator with an application's state machine, in that application's tests. It compares the members'
// state machines by their replies to commands, because that is what clients see, and all that Balsa requires. Equal
// state machines may write different snapshots, because of map iteration order or a compressor's version. So bytes are
// compared only if Machine.SameBytes is set. Machine.State exposes state that no reply reveals. At the end of a run all
// members apply some more commands, to reveal any divergence that the run has caused.
//
// Much application code lives outside the state machine, because it depends on time or on leadership. Machine.Beside
// runs such code on each member, with the member's clock and with requests to other members. It also runs the
// application's clients, which check its invariants.
//
// Package balsatest tests a state machine in isolation, and its fields have the same names. It finds simple bugs with
// fewer commands, and it injects a failure at every disk operation, which Test does not. Test finds bugs that need a
// cluster: batches of any size, snapshots at any moment, clock drift.
//
// # What is checked
//
// Continuously, across all restarts of each member:
//
//   - A term has one leader, and a member votes once in a term.
//   - A member sends nothing that depends on its disk before that is durable.
//   - Where the index and the term of two entries are equal, the entries are equal, and so are the entries before
//     them.
//   - A committed entry is durable on a quorum, was committed through an entry of the leader's own term, and is in the
//     log of every later leader.
//   - State machines apply each index once, and have the same state after it.
//   - After a crash a disk holds everything that was acknowledged. A member whose disk has failed stops permanently.
//   - A log is compacted up to entry i only if a durable snapshot covers i. Entries that the newest durable snapshot
//     covers count as stored.
//   - Every snapshot, taken or received, has the state that all state machines have at its index. So does every state
//     machine that is restored from one.
//   - A backup of a running member has everything that was committed when it was requested. A cluster restored from it
//     has the same state, despite crashes, and does not apply its commands again.
//   - A durable state machine resumes from its applied index, applies nothing twice, and is synced before a snapshot of
//     it counts as complete.
//   - A leadership transfer ends within bounded time, and succeeds in the absence of faults.
//   - A leader sends heartbeats on time, whatever its disk does. If its disk stalls, it transfers leadership within two
//     election timeouts, to a member that then serves clients, and without an election storm.
//   - A leader that cannot commit accepts no more commands than its limit of uncommitted bytes.
//
// For clients:
//
//   - A proposal reported as applied is at the reported index. A rejected one never takes effect, and none takes effect
//     twice.
//   - A read reflects what its consistency level promises. Linearizable and lease reads: everything committed before
//     the read started. MinIndex: the entry that it names. MaxStaleness: everything older than its maximum age, by the
//     member's clock. Local: no less than an earlier local read on that member. Monotonic: no less than the member has
//     ever returned, across restarts.
//
// During a lasting partition of any shape:
//
//   - A leader stays in office if it can exchange messages with a quorum. Otherwise it steps down.
//   - A member with such a quorum is elected if the logs allow any election, and serves clients.
//
// At the end, when all faults are healed:
//
//   - A stable leader is elected, every call completes, and all members reach the same state.
//   - Logs are compacted as configured. A lost chunk delays a snapshot only for as long as it takes to resend it.
//
// Properties in internal/sim/record defines each of these, under the name that failures use. The simulator's own code
// starts at internal/sim/whole.
package sim
