// Package discovery finds the groups that list a multi-raft host as a member, and that its application has not started.
//
// A host has no directory of groups, so it learns of them in three ways:
//
//   - A host that has replaced its data directory asks every other host for all groups that list it: see Tracker.Sweep.
//     That is the only way to find a group without a leader, which sends nothing to a replaced host.
//   - A group sends it a message. A leader does not quiesce while a member on a running host lags, so it keeps sending.
//   - Its data directory has the group. The leader may stay quiesced through a quick restart.
//
// The last two only make a group a candidate. It is reported if the application has not started it after a grace
// period, and another host confirms that it lists this one.
//
// A group that the application has stopped is not reported. Nor is one that it has removed, unless the group has added
// this host again. Otherwise an application that starts every reported group could never delete one.
//
// The package has no goroutines and no clock. Package balsa and the simulator call Tracker.Step.
package discovery
