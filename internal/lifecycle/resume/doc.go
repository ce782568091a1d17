// Package resume decides whether members whose data directories were reverted may vote again (ADR 26). That is needed
// after volume snapshots that were taken seconds apart are put back: the newest copy shows the others to be reverted,
// so no quorum is left to replace them.
//
// A reverted member has forgotten votes and acknowledgements. Any of them that still matters has left a trace on
// another voter: a term, or an entry. So with a Report of every voter it can bound them all, by a Floor. It then votes
// in no term that a report has, and only for a log that is as up-to-date as the newest, like a member that is repairing
// its log (raft/rejoin.go). If every log is a prefix of the newest, no entry that any of these directories has is lost.
//
// Reports need not be simultaneous: the member is stopped while it collects them, so it promises nothing new. Nor
// does it matter whether the others elect a leader meanwhile: they do that without this member's vote.
//
// Copies that are less than about 3 seconds apart may have no proof against each other. Then some members do not know
// that they are older, and may be a quorum. Two rules cover that case:
//
//   - The first election after a start waits briefly for all voters, so that the newest log wins it
//     (internal/host/shard_first_election.go).
//   - Until that election, a reverted member resumes even if the others are a quorum. The argument above does not
//     depend on their number. Beside a cluster that has had a leader it is replaced, which needs fewer assumptions.
package resume
