// Package startup has the rules of a member's start. It carries out no action.
//
// Decide is the table in docs/internals/startup.md, which is also its test. An Attempt holds the lock of the data
// directory, and remembers what the steps of one start have found. The loops that use both are starter.advance in
// internal/server/start/starter for a server, and starter.advance in internal/node for the library.
package startup
