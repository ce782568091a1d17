// Package startup starts every member: those of the binary, of embed, bootstrap and server, and of the library.
//
// Execute locks the data directory, inspects it, and carries out what Decide returns, until the member runs. The table
// in docs/internals/startup.md specifies Decide, and is its test. Each caller supplies the Actions that it links.
package startup
