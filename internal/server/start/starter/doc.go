// Package starter starts a server's member and keeps it running, for "balsa server", "balsa dev", and the packages
// embed and etcdtest. docs/internals/startup.md says what it does with each kind of data directory.
//
// Read it from the top down:
//
//   - Load (load.go) reads the settings, and locates the data directory.
//   - Start (service.go) runs a supervisor in the background. StartEmbedded (embedded.go) calls both.
//   - The supervisor (supervisor.go) starts the member, and starts it again after a failure that a start can fix.
//   - A starter (loop.go) is one start. It locates, locks and inspects the directory, lets package startup decide, and
//     carries out the action, until the member runs.
//
// The actions are in ask.go, wait.go, open.go, actions.go, layout.go and replace.go. Ports and the data directory are
// checked first, and the membership is changed last. So a failed start does not leave behind a member that never runs.
package starter
