// Package client has clients write and read registers on any member, and keeps the history of what they were
// answered.
//
// There are three kinds of callers:
//
//   - Clients make one call after the other, as the seed decides (Clients.Start). Some have sessions: they try a
//     command again until it has an outcome (session.go).
//   - Extra calls are made by nobody in particular. They go to the member, and come at the moment, at which an
//     response can be wrong (extra.go; package fault adds its own).
//   - Probe writes until a mended cluster serves the write.
//
// ClientsOf returns the clients of a run. A call is an Operation: Read or Write makes it, Begin gives it a time
// limit, and Poll looks for its outcome. Whatever has an outcome is checked at once, by package check, and what
// must be linearizable goes into Clients.History, which is checked when the run ends.
package client
