// Package operator simulates a cluster's operator. It adds and removes members, transfers leadership, replaces servers
// whose data directories are lost or corrupt, and repairs the remaining corruption when all faults have ended.
//
// Package fault calls it during the fault phase, and package scene afterwards. It has two terms of its own. A Wish is a
// membership change request, which may be rejected or abandoned. A server's Standing (cluster.Member) is its status as
// the operator sees it.
//
// Start with Wish in changes.go, then SettleMembers in repair.go.
package operator
