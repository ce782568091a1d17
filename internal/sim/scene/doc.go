// Package scene runs short scripted scenarios, called scenes, on a healed cluster. Each checks one expected outcome.
//
// Random faults rarely produce the situation that a scene tests: for example, a member that learns of its removal only
// after it was added again. A scene builds such a situation step by step, and then checks one thing, such as "clients
// are served". A run plays some of the scenes after all faults are healed.
//
// Start reading at the table acts in scenes.go, which lists all scenes. File stage.go has their shared helpers. File
// recovery.go has the checks at the end of every run, whichever scenes it plays.
//
// # To add a scene
//
//  1. Write a function demandX(w *cluster.World) in the file of its subject. Its comment says what it checks, and
//     describes the steps. The function starts with a healthy cluster: all members are running and have the same
//     state, and w.Leader() leads.
//  2. Set up the situation, and advance time with w.Run. When w.Failure is set, the run is over: return.
//  3. Check the outcome. If it is wrong, call w.Fail("Liveness", ...) and say what was expected and what
//     happened instead. Arguments of the types raft.NodeID, raft.Index and raft.Term select which events
//     are shown with the failure.
//  4. Undo what you did: clearFilters, w.Network.Heal, and Restart of what was stopped. After the scene all members
//     must serve clients again; playScene checks that.
//  5. Give the scene a row at the end of acts, in an act with its own random stream: a new constant at the end of
//     those in internal/sim/plan/streams.go. Then all seeds that do not play the scene keep their runs.
//  6. Run go test ./sim -run Seeds. It names the first seed whose run has changed; replay that one with
//     -seed=N -v, and look for "scene X" in its story. Then break the rule that the scene tests, and see the
//     scene fail.
//  7. Store the new runs: go test ./sim -run Seeds -seeds=1000 -update.
//
// To count a situation that the scene does not always reach, add it to the table of situations in
// internal/sim/record/coverage.go, and call w.Reach. TestSeeds then fails if no seed reaches it.
package scene
