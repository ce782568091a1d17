// Package node implements Node and Host, which package balsa wraps. It turns typed commands into the proposals of
// package host, and runs what surrounds a group: sessions, membership changes, events, backups and offline tools.
// Package process has what all groups of a process share.
//
// A name that package balsa also has is documented there. Comments here cover only what the server adds: further
// fields of Config, Archive, Status and StateMachine, and methods such as Node.ProposeTagged.
//
// Start reading at node_open.go, then propose.go and adapter_apply.go.
package node
