// Package fault injects faults into a run.
//
// Each fault has an injector: the function that applies it to a member. Start reading at the table injectors in
// injectors.go, which lists them all. They are called by:
//
//   - The nemesis (nemesis.go), which periodically draws a fault and a victim.
//   - Ambushes (targeted.go), which wait for a rare or brief state, such as a log truncation, and inject a fault there.
//   - The run's options, which can add a fault at any time (AddFaults).
//
// Some bugs need a sequence of faults that random injection does not find. These sequences have their own files:
// attacks on leases (leases.go), precisely delayed messages (late.go, transfer.go), and the plot, in which a wiped
// member is partitioned with lagging ones (plot.go).
//
// # Rules for faults
//
// World.Chaos is true during the fault phase. World.EndFaults ends it, and no fault may be injected after that, so
// delayed actions must check it, as the function later does. operator.Heal and Network.Heal then undo a fault's effects
// on members and links. Effects that they do not know need a hook in Hooks.Mended.
//
// All randomness comes from World.Rand, and each nemesis turn and each ambush has its own source. So users and Shrink
// can omit a single fault (see World.LeavesOut) without changing the rest of the run. An injector calls World.Strikes,
// which counts the fault for coverage.
//
// # To add a fault
//
//  1. In internal/sim/plan/faults.go, at the end of each list: a constant before FaultNone, a row with its name and
//     meaning in KindsOfFaults, with the source ofItself, and the constant in FaultsOfMembers.
//  2. In this package: a function inject..., in the file for its subject, and its row in injectors.
//  3. In sim/options.go: an alias for the constant.
//
// This is a complete fault that drops the next three messages to a member:
//
//	func injectDeaf(w *cluster.World, m *cluster.Member) {
//		w.Strikes(plan.FaultDeaf, m)
//		left := 3
//		w.Hooks.Loses = append(w.Hooks.Loses,
//			func(_ *cluster.World, _ cluster.Packet, to raft.NodeID, _ raft.Message) (lost bool) {
//				if to != m.ID || left == 0 || !w.Chaos {
//					return false
//				}
//				left--
//				return true
//			})
//	}
//
// To observe the run, an injector adds a hook when it is called (cluster.Hooks lists them), and keeps its state in that
// closure. A fault that picks its own moment, as ambushes do, has its hook in whole/wiring.go, last in its list, and
// keeps its state in a note on a member or the run (cluster.NewNote).
//
// TestSteps reports which of these steps is missing. The traces of the seeds that draw the new fault change, and no
// others: TestSeeds explains how to update them. The values of FaultNone and AllFaults change, and so does the length
// of Coverage.Pairs: .ci/api requires lines for them in internal/dev/released/exceptions.txt.
package fault
