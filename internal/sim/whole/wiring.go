package whole

import (
	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/sim/archives"
	"github.com/balsa-raft/balsa/internal/sim/check"
	"github.com/balsa-raft/balsa/internal/sim/client"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/fault"
	"github.com/balsa-raft/balsa/internal/sim/groups"
	"github.com/balsa-raft/balsa/internal/sim/hand"
	"github.com/balsa-raft/balsa/internal/sim/operator"
	"github.com/balsa-raft/balsa/internal/sim/scene"
	"github.com/balsa-raft/balsa/raft"
)

// wiring registers each package's hooks. cluster.Hooks documents them, in the same order.
//
// The order within a list affects every seed's run. Append new functions at the end.
var wiring = cluster.Hooks{
	Created: inOrder(check.StartChecks, operator.StartMoves, client.StartClients, archives.Created),
	Doing:   client.Doing,

	// Process lifecycle.
	Starts:  inOrder(plotStarts, operator.Move, fault.AmbushStart, operator.StrikeRemoval, archives.Starts),
	Removes: inOrder(check.Removes),
	Removed: inOrder(check.Removed),
	Opened:  inOrder(check.Recovered, check.CheckStarted, groups.Opened, check.RecoveredResponses),
	Started: inOrder(operator.ListSelf, client.AskAfterStart, companionStarts, archives.Started,
		client.RetryAfterStart),
	Stops:    inOrder(scene.StopsReverted, scene.StopsDiverged, operator.Stops, fault.StartsCorrupt),
	Excuses:  inOrder(fault.ExcusedByRot, fault.ExcusedByFullDisk, fault.EmbeddedReportsCorruption),
	Dies:     inOrder(check.CoverDeath, groups.Dies),
	PowerCut: inOrder(check.CoverTorn),
	Died:     inOrder(operator.ForgetRequests, client.Died, check.KeepsResponses),
	Mended:   inOrder(fault.MendDisk, hand.Mended),

	// The steps of a process.
	Steps: inOrder(check.CoverStep, scene.LoadsFirst),
	Observes: inOrder(check.Observe, fault.AttackJointLease, operator.CheckOld, followStall, client.CoverRole,
		fault.FollowSwitchover),
	Stepped: inOrder(checkIdleLog, deliverRejections, fault.AmbushReceived),
	Polls: inOrder(operator.FollowTransfers, operator.FollowWishes, pollClients, operator.FollowTakings,
		groups.Poll),

	// What the host does.
	Events: inOrder(check.Event, fault.AmbushAt, fault.CountStall, notifyElected, fault.HearAgain,
		notifyLeaderChange, client.CoverInstall),
	Saving:         inOrder(check.CheckQuota, fault.AmbushSave, archives.Saving),
	Saved:          inOrder(check.SavedAll),
	Reads:          inOrder(scene.Reads, fault.FailReads),
	Changes:        inOrder(fault.AmbushLog, check.CheckNamed, fault.AmbushSnapshots, fault.FailNames),
	SnapshotFailed: inOrder(check.CountUnremoved),

	// The state machine.
	Applied:         inOrder(check.Applied),
	Responded:       inOrder(checkReply, deliverReply),
	AppliedBatch:    inOrder(fault.GivesUp),
	Restored:        inOrder(check.Restored),
	Resumes:         inOrder(check.Resumed),
	Rebuilds:        inOrder(check.Rebuild),
	EmbeddedApplies: inOrder(check.Note),
	CommittedTerm:   committedTerm,
	Terms:           check.Terms,

	// Messages.
	Sends:  inOrder(fault.Beat, check.Sent),
	Sent:   inOrder(fault.RememberForLater),
	Loses:  inOrder(plotLoses, scene.IsFiltered),
	Leaves: inOrder(fault.AsksAgain, fault.KeepsRequest, fault.KeepsRejection),
	Left:   inOrder(fault.Transfers),
	Arrives: inOrder(check.CoverArrival, operator.IsGivenUp, plotLosesCopy, scene.IsWithheld, plotHears, checkRequest,
		hand.Loses),
	Received: inOrder(scene.ReceivesLate),

	Commits: inOrder(fault.CommittedWithout),

	// Additional groups.
	GroupsTolerate: groups.Tolerate,
	GroupEvents:    inOrder(groups.Event),
	GroupSaves:     inOrder(groups.Saving),
	GroupSends:     inOrder(groups.Sent),
}

// inOrder returns a list of hook functions, which are called in that order.
func inOrder[F any](fs ...F) []F { return fs }

// The functions below adapt package functions to the signatures of their hooks.

func plotStarts(m *cluster.Member) { fault.Nemeses.Of(m.W).Plot.Starts(m) }

func companionStarts(m *cluster.Member) {
	if m.W.Embedder != nil {
		m.W.Embedder.Started(m)
	}
}

// followStall skips members that have stopped, because their status no longer changes.
func followStall(m *cluster.Member, s raft.Status) {
	if m.Group.Err() == nil {
		fault.FollowStall(m, s)
	}
}

func checkIdleLog(m *cluster.Member, p host.Part) {
	if p == host.PartRest {
		check.Rests(m)
	}
}

func deliverRejections(m *cluster.Member, p host.Part) {
	if p == host.PartApplier {
		fault.DeliverRejections(m, true)
	}
}

func pollClients(m *cluster.Member) { client.ClientsOf(m.W).Poll(m) }

func notifyElected(m *cluster.Member, e raft.Event) {
	if e.Kind == raft.EventLeader {
		client.ClientsOf(m.W).Elected(m)
	}
}

func notifyLeaderChange(m *cluster.Member, e raft.Event) {
	if e.Kind == raft.EventLeader || e.Kind == raft.EventQuorumLost {
		client.ClientsOf(m.W).Unrest()
	}
}

func checkReply(r *cluster.Register, _ *host.Entry, value uint64, response []byte) {
	check.CheckerOf(r.M.W).Replied(value, response)
	check.Holds(r.M, value)
}

// deliverReply passes the response to the client's call, if the call was made on this member.
func deliverReply(_ *cluster.Register, e *host.Entry, _ uint64, response []byte) {
	if e.Proposal != nil {
		e.Proposal.Owner.(*client.Operation).Response = response
	}
}

func committedTerm(w *cluster.World, i raft.Index) raft.Term {
	return check.CheckerOf(w).CommittedEntry(i).Term
}

func plotLoses(w *cluster.World, _ cluster.Packet, to raft.NodeID, m raft.Message) bool {
	return fault.Nemeses.Of(w).Plot.Loses(to, m)
}

// plotLosesCopy drops a duplicate of a message that the plot dropped when it was sent.
func plotLosesCopy(m *cluster.Member, _ cluster.Packet, msg raft.Message) bool {
	return fault.Nemeses.Of(m.W).Plot.Loses(m.ID, msg)
}

func plotHears(m *cluster.Member, _ cluster.Packet, msg raft.Message) (lost bool) {
	fault.Nemeses.Of(m.W).Plot.Hears(m, msg)
	return false
}

func checkRequest(m *cluster.Member, p cluster.Packet, msg raft.Message) (lost bool) {
	check.CheckerOf(m.W).Asks(m, p, msg)
	return false
}
