// Package operator does what the operator of a cluster does. It adds and removes members, transfers leadership,
// replaces servers whose data directories are lost or corrupt, and repairs what is left when all faults have ended.
//
// The packages after it call it: package fault while things go wrong, package scene afterwards. Two words are its
// own. A Wish is a request to change the members, which may be rejected or forgotten. A server's Standing
// (cluster.Member) is what the operator takes it for.
//
// Start with Wish in changes.go, then SettleMembers in repair.go.
package operator
