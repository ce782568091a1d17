// Package hand performs manual actions on a run between two of its steps: cut a link, kill a member, drop a message,
// send a write.
//
// Start reading at the table actions. An action has a name and a target, as in kill.n2 or cut.n1/n2, so that a list of
// them is short enough to share. The same seed with the same actions after the same steps gives the same run.
//
// Users inject faults to watch the properties hold, so no action may cause a false violation: one that no cluster could
// survive is rejected, with a reason. TestDeeds performs random actions.
//
// # To add an action
//
// Add a function, and a row in actions. Each action has its own random source.
package hand
