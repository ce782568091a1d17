// Package lease expires leases. It tracks the remaining TTL of each lease, serves keep-alive requests, and revokes the
// leases that no client renews. This package is an implementation detail: it serves package server. Its API is kept
// compatible, but is not extended.
//
// Package kv replicates which leases there are, and which keys are attached to them. The time that is left of a
// lease is not replicated, so a renewal writes nothing. One member counts the time, the keeper. Each member has a
// [Lessor]. As soon as there is a lease, the leader's Lessor makes its member the keeper, by a command.
//
// A Lessor is a function with a memory, like package raft. It has no goroutine, no clock and no randomness of its
// own. Inputs are methods, called one at a time, and each is given what the owner's clock shows. What has to be
// done since the last call is in [Effects], and can be done in any order:
//
//	Tick       time has passed; the owner says in which term this member leads, if it does
//	Renew      clients renew leases, or ask how much time is left
//	ReadEnded  the linearizable read has ended that Effects.Read asked for
//	Ended      a proposal of Effects.Proposals has ended, with whatever outcome
//
// # Why no lease ends early
//
// The promise: a client that was granted a lease, or had it renewed, has the lease for its time to live. The time
// is counted by the client's own clock, from when it asked. This holds whichever member keeps the leases, then or
// later, unless a client revokes the lease.
//
// Each attempt to become the keeper draws a new token, and names the token that it replaces. So a token that was
// replaced never comes back.
//
// A lease ends by a command of a keeper. Let T be the token with which the keeper proposes the command. The
// command has an effect only if three things hold at its place in the log: T is still the token in force, the
// lease exists, and it is of the grant that the keeper knew. So it is enough to look at one keeper, and at the
// time during which T is in force.
//
// The keeper proposes to end a lease only when its clock has passed the lease's deadline. It has set the deadline
// to at least the time to live after one of these moments:
//
//   - For a new lease: when the keeper saw it. The client had asked for the lease before that.
//   - For a lease from before it became the keeper: when it saw that it had become the keeper. Suppose a client
//     asked an earlier keeper at time t, and was answered. The answer came after a linearizable read that began
//     after t, and the store then still showed the earlier keeper's token. Everything that was committed before t
//     was in that store. Therefore T was committed after t, and seen later still.
//   - For a renewal that it answers itself: when it was asked.
//
// A command to end a lease cannot be taken back: it may be committed whatever its proposer was told. So from the
// moment when the keeper proposes it, it confirms no renewal of that lease. It proposes the command again until
// the store shows the outcome. Clients that renew the lease meanwhile have to ask again, and hear that the lease
// is gone when it is.
//
// A client is told that a lease is gone only after a linearizable read has shown a store without it. This needs no
// keeper.
//
// # Time
//
// The clocks of two members or clients may differ in speed, by no more than Config.ClockDrift. Each deadline is
// later by as much. Between two inputs no more than a quarter of a second counts, whatever the clock says, and
// each deadline is later by one such quarter. So a process that was stopped, or whose clock has jumped, may end
// leases late. But it ends none before it has heard the clients that renewed them meanwhile.
//
// # What the promise does not need
//
// The promise does not depend on who leads. A member that has lost the lead without knowing is stopped by the
// token alone, and one that knows may answer renewals until another member is the keeper.
//
// Leading matters to clients that could reach no member for a while. A leader becomes the keeper anew in each term
// in which it leads, and ends leases only in the term in which it did. So after each change of leader all leases
// have their full time again. While there is no majority, no lease ends.
package lease
