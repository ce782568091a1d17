// Package scene plays short scenes on a mended cluster, each with one thing that must come of it.
//
// By chance alone, a seed seldom brings about what a scene is about: for example, that a member hears of its
// removal only after it was added again. A scene builds such a situation step by step, and then demands one thing,
// such as "clients are served". A run plays some of the scenes, after all that was wrong has been mended.
//
// Start reading at the table acts in scenes.go: it lists all scenes. File stage.go has what they share. File
// recovery.go has what every run demands at its end, whichever scenes it plays.
//
// # To add a scene
//
//  1. Write a function demandX(w *cluster.World) in the file of its subject. Its comment says what it demands, and
//     tells the story. The function finds a cluster in which nothing is wrong: all members run and are in the same
//     state, and w.Leader() leads.
//  2. Bring about the situation, and let time pass with w.Run. When w.Failure is set, the run is over: return.
//  3. Check the demand. If it does not hold, call w.Fail("Liveness", ...) and say what was to be expected and what
//     there is instead. Values of the types raft.NodeID, raft.Index and raft.Term in this text choose which events
//     are shown with the failure.
//  4. Undo what you did: letThrough, w.Network.Mend, and Restart of what was stopped. After the scene all members
//     must serve clients again; playScene checks that.
//  5. Give the scene a row at the end of acts, in an act with a source of its own: a new constant at the end of
//     those in sim/plan/streams.go. Then all seeds that do not play the scene keep their runs.
//  6. Run go test ./sim -run Seeds. It names the first seed that has another run than before; play that one with
//     -seed=N -v, and look for "scene X" in its story. Then break the rule that the scene is about, and see the
//     scene fail.
//  7. Store the new runs: go test ./sim -run Seeds -seeds=1000 -update.
//
// A situation that the scene does not reach each time can be counted: add it to the table of situations in
// sim/record/coverage.go, and call w.Reach. TestSeeds then fails if no seed reaches it.
package scene
