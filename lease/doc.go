// Package lease expires leases. It tracks the remaining TTL of each lease, serves keep-alive requests, and revokes the
// leases that no client renews. This package is an implementation detail: it serves package server. Its API is kept
// compatible, but is not extended.
//
// Package kv replicates which leases there are, and which keys are attached to them. The time that is left of a
// lease is not replicated, so a renewal writes nothing. One member, the primary lessor (kv.Keeper), tracks the TTLs.
// Each member has a [Lessor]. As soon as there is a lease, the leader's Lessor makes its member the primary, by a
// command.
//
// A Lessor is a function with a memory, like package raft. It has no goroutine, no clock and no randomness of its
// own. Inputs are methods, called one at a time, and each is given what the owner's clock shows. What has to be
// done since the last call is in [Effects], and can be done in any order:
//
//	Tick       time has passed; the owner says in which term this member leads, if it does
//	Renew      clients renew leases, or ask for the remaining TTL
//	ReadEnded  the linearizable read has ended that Effects.Read asked for
//	Ended      a proposal of Effects.Proposals has ended, with whatever outcome
//
// # Why no lease ends early
//
// The promise: a client that was granted a lease, or had it renewed, has the lease for its time to live. The time
// is counted by the client's own clock, from when it asked. This holds whichever member is the primary, then or
// later, unless a client revokes the lease.
//
// Each attempt to become the primary draws a new token, and names the token that it replaces. So a token that was
// replaced never comes back.
//
// A lease ends by a command of a primary. Let T be the token with which the primary proposes the command. The
// command has an effect only if three things hold at its log index: T is still the token in force, the
// lease exists, and it is of the grant that the primary knew. So it is enough to look at one primary, and at the
// time during which T is in force.
//
// The primary proposes to end a lease only when its clock has passed the lease's deadline. It has set the deadline
// to at least the time to live after one of these moments:
//
//   - For a new lease: when the primary saw it. The client had asked for the lease before that.
//   - For a lease from before it became the primary: when it saw that it had become the primary. Suppose a client
//     asked an earlier primary at time t, and got a response. The response came after a linearizable read that started
//     after t, and the store then still showed the earlier primary's token. Everything that was committed before t
//     was in that store. Therefore T was committed after t, and seen later still.
//   - For a renewal that it serves itself: when it was asked.
//
// A command to end a lease cannot be taken back: it may be committed whatever outcome its proposer saw. So from the
// moment when the primary proposes it, it confirms no renewal of that lease. It proposes the command again until
// the store shows the outcome. Clients that renew the lease meanwhile have to ask again, and hear that the lease
// is gone when it is.
//
// A client learns that a lease is gone only after a linearizable read has shown a store without it. This needs no
// primary.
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
// The promise does not depend on who leads. A member that has lost leadership without knowing is stopped by the
// token alone, and one that knows may serve renewals until another member is the primary.
//
// Leadership matters to clients that could reach no member for a while. A leader becomes the primary anew in each term
// in which it leads, and ends leases only in the term in which it did. So after each change of leader all leases
// have their full time again. While there is no quorum, no lease ends.
package lease
