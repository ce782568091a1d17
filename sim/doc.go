// Package sim is a deterministic simulator: it runs a whole cluster in one goroutine, and one seed determines the run.
// This package is stable.
//
// The members run package host's own code: each is opened on a disk in memory, joined to a group, and stepped part
// by part. The simulator takes the place of everything around them: the clock, the network, the disks, the
// clients, and the order in which anything happens.
//
// For some time anything may go wrong. Members crash at any moment, even in the middle of a write. Disks, links
// and processes are slow or broken for a while. After every step the simulator checks what must never happen. At
// the end it mends everything, and checks that the cluster goes on.
//
// The same seed gives the same run. So a failure is one number, and every bug begins as one:
//
//	go test ./sim -seeds=1000             # many runs
//	go test ./sim -run Seeds -seed=42 -v  # one again, told step by step
//
// # Many groups
//
// With the workload "groups" each member is a host with many groups, which are created, quiesce, move and are removed,
// under the same faults. docs/internals/testing.md says what is checked.
//
//	go test ./sim -run Seeds -workload=groups -seeds=1000
//
// # Your own machine
//
// Test does all this with the state machine of a program that embeds Balsa, in that program's tests. It compares
// the members' machines by their answers to commands, because that is what their clients see, and all that Balsa
// needs of them. Equal machines may write different snapshots: the order of a map may differ, or the version of a
// compressor. So bytes are compared only if Machine.SameBytes says that they can be. What is in a state and in no
// answer, Machine.State can show. At the end of a run all members are given some more commands, so that what the
// run has left in them shows.
//
// Much of a program is beside its machine: code that has to do with time, or with who leads. Machine.Beside runs
// such code on each member, with the member's clock and with questions to other members. It also runs the
// program's clients, which say what must hold.
//
// Package balsatest tests a machine by itself, and its fields have the same names. It needs fewer commands to find
// what is simple, and it stops machines at every operation of their disk, which Test does not. Test finds what
// takes a cluster: commands in batches of any size, snapshots in the middle of everything, clocks that differ.
//
// # What is checked
//
// All the time, over all processes that a member ever has:
//
//   - A term has one leader, and a member votes once in a term.
//   - A member says nothing that depends on its disk before that is durable.
//   - Where the index and the term of two entries are equal, the entries are equal, and so are the entries before
//     them.
//   - What is committed is durable on a majority, was committed by an entry of the leader's own term, and is in the
//     log of every later leader.
//   - Machines execute each index once, and are in the same state after it.
//   - After a crash a disk holds what was acknowledged. A member whose disk has failed stops for good.
//   - A log begins after entry i only where a durable snapshot reaches to i. What is at or before the newest
//     durable snapshot counts as held.
//   - Every snapshot that is taken or received is in the state that all machines are in at its index. So is every
//     machine that continues from one.
//   - A backup of a running member has all that was committed when it was asked for. A cluster that begins with it,
//     in spite of crashes, has the same state, and executes no command again that is in it.
//   - A machine that keeps its state itself goes on from there, executes nothing twice, and is synced before a
//     snapshot of it counts.
//   - A transfer of the lead ends within bounded time, and succeeds where nothing is wrong.
//   - A leader is heard at its intervals, whatever its disk does. If its disk is stuck, it hands over within two
//     election timeouts, to a member that then serves clients, and without a storm of elections.
//   - A leader that cannot commit takes no more commands than its quota.
//
// For clients:
//
//   - A proposal that is said to be applied is at the place that its outcome says. One that is refused never takes
//     effect, and none takes effect twice.
//   - A read reflects what its level promises. Linearizable and lease reads: everything that was committed before
//     the read began. AtLeast: the entry that it names. AtMostOld: everything up to its age ago, by the member's
//     clock. Local: no less than an earlier local read on that member. Monotonic: no less than the member has shown
//     or answered in any of its lives.
//
// While a network stays apart, in any shape:
//
//   - A leader stays if a majority hears it and it hears that majority. A leader without such a majority resigns.
//   - A member that has such a majority is elected if the logs let anybody be elected, and clients are served
//     there.
//
// At the end, when everything is mended:
//
//   - A leader is elected and stays, every call ends, and all members reach the same state.
//   - Logs are compacted as the options say. A lost chunk holds a snapshot up for no longer than it takes to send
//     it again.
//
// Package record has a sentence for each of these properties, as failures name them (record.Properties).
//
// # The rooms
//
// The simulator is made of packages. Each imports only those above it in this list:
//
//	internal/loop      time, sources of randomness, and the hash of all that has happened
//	plan               what a seed decides, and the names by which people leave parts of it out
//	record             what a run leaves behind: violations, counts, coverage, trace, story
//	internal/cluster   members of host's own code on simulated clocks, disks and links
//	internal/check     what is known of all members together, and the properties
//	internal/operator  members are added, removed, replaced and mended
//	internal/client    clients, sessions and reads
//	internal/fault     what goes wrong: a table of faults
//	internal/scene     short plays on a mended cluster: a table of scenes
//	internal/groups    further groups on the same hosts, with their own clients, operator and checks
//	internal/hand      what people do to a run by hand, between two of its steps
//	internal/shrink    smaller runs that fail in the same way
//	internal/whole     a run from its beginning to its end
//	guided             a run that goes on step by step
//	sim                Run, Test and Shrink
//
// Begin to read at internal/whole. Each package's text says how something is added to it.
package sim
