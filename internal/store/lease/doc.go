// Package lease expires the server's leases. It tracks the remaining TTL of each lease, serves keep-alive requests, and
// revokes the leases that no client renews.
//
// Package kv replicates the leases and their attached keys. The remaining TTL of a lease is not replicated, so a
// renewal writes nothing. One member, the primary lessor (kv.Keeper), tracks the TTLs. Each member has a [Lessor]. As
// soon as there is a lease, the leader's Lessor proposes a command that makes its member the primary.
//
// A Lessor is a deterministic state machine, like package raft. It has no goroutine, no clock and no randomness of its
// own. Inputs are methods, called one at a time, and each takes the owner's clock reading. Outputs accumulate in
// [Effects], and can be carried out in any order:
//
//	Tick       time has passed; the owner passes the term in which this member leads, or 0
//	Renew      clients renew leases, or ask for the remaining TTL
//	ReadEnded  the linearizable read that Effects.Read requested has finished
//	Ended      a proposal of Effects.Proposals has finished, with any outcome
//
// # Why no lease expires early
//
// The guarantee: a client that was granted a lease, or had it renewed, holds the lease for its TTL, measured on the
// client's own clock from when it sent the request. This holds whichever member is the primary, then or later, unless a
// client revokes the lease.
//
// A proposal to become the primary has a new fencing token, and names the token that it replaces. A retry repeats both.
// So a replaced token never becomes valid again.
//
// A lease expires when a primary revokes it with a command. Let T be the token with which the primary proposes the
// command. The command has an effect only if three things hold at its log index: T is still the current token, the
// lease exists, and it has the grant number that the primary knew. So it is enough to consider one primary, during the
// time in which T is current.
//
// The primary proposes to revoke a lease only when its clock has passed the lease's deadline. It has set the deadline
// to at least one TTL after one of these times:
//
//   - For a new lease: when the primary first saw it. The client had requested the lease before that.
//   - For a lease that predates the primary: when it saw that it had become the primary. Suppose a client sent a
//     renewal to an earlier primary at time t, and got a response. The response came after a linearizable read that
//     started after t, and the store then still had the earlier primary's token. Everything that was committed before t
//     was in that store. Therefore T was committed after t, and seen later still.
//   - For a renewal that it serves itself: when the request arrived.
//
// A proposed revocation cannot be withdrawn: it may be committed whatever outcome its proposer saw. So once the primary
// has proposed it, it confirms no renewal of that lease. It retries the command until the store shows the outcome.
// Clients that renew the lease meanwhile have to retry, and learn that the lease is gone once it is.
//
// A client learns that a lease is gone only after a linearizable read has shown a store without it. This needs no
// primary.
//
// The read may also run on another member, and concurrently with the renewal. The server uses that to pipeline
// renewals: it calls ReadEnded at once, and withholds each result until a read of its own has confirmed it. Its Store
// reports a new primary as soon as that is committed, so that renewals need not wait for the applier (ADR 10).
//
// # Time
//
// The clocks of two members or clients may differ in rate by at most Config.ClockDrift. Each deadline is extended by
// that factor. At most a quarter of a second counts between two inputs, whatever the clock says, and each deadline is
// extended by one such quarter. So a process that was paused, or whose clock has jumped, may expire leases late. But it
// expires none before it has processed the renewals that arrived meanwhile.
//
// # Leader changes
//
// The guarantee does not depend on who leads. The token alone fences a deposed leader that is unaware of it, and one
// that is aware may serve renewals until another member is the primary.
//
// Leadership matters to clients that could reach no member for a while. A leader becomes the primary again in each term
// in which it leads, and expires leases only in that term. So each leader change resets all leases to their full TTL.
// While there is no quorum, no lease expires.
package lease
