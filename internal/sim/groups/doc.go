// Package groups runs additional Raft groups on the hosts of a simulated cluster, in the workload "groups".
//
// The first group, cluster.Group, then has all hosts as its members, as with balsa.OpenHost. The additional groups
// share each host's process, WAL, clock and links with it, and so suffer every fault that package fault injects. This
// package adds what an application does with its groups, and checks each group separately:
//
//	group.go      the groups, and a host's replica of one
//	machine.go    the state machines: in memory, Durable, and with KeepsAlone
//	client.go     writes, pipelines, sessions, versioned commands and reads
//	operation.go  a table of operations: create, stop, move, remove, lose state, and more
//	reconcile.go  makes each host run the replicas that it should
//	discovery.go  has each host announce the groups that list it and are not started
//	diskloss.go   two hosts lose their disks, and must get their groups back
//	safety.go     what must hold at all times
//	liveness.go   what must happen once faults have ended
//
// To follow one group in the story of a run, search for "in group N".
package groups
