// Package client simulates clients that write and read registers on any member, and records their history.
//
// There are three kinds of callers:
//
//   - Clients make one call after another, as the seed determines (Clients.Start). Some have sessions, and retry a
//     command until it has an outcome (session.go).
//   - Extra calls are anonymous. They target the members and the moments at which a wrong response is likely (extra.go;
//     package fault adds its own).
//   - Probe writes until a healed cluster applies the write.
//
// ClientsOf returns a run's clients. A call is an Operation: Read or Write creates it, Register sets its timeout, and
// Poll collects its outcome. Package check checks each outcome immediately. Operations that must be linearizable go
// into Clients.History, which is checked when the run ends.
package client
