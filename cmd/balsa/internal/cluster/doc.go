// Package cluster implements the commands that inspect and maintain a cluster: status, doctor, top, members,
// move-leader, endpoint, alarm and defrag.
//
// The servers make the decisions about members, and package diagnosis those of the doctor. What remains here depends on
// the client's flags and its rules for a login: locate*.go finds a route to each member, query.go fetches its status,
// and diagnose.go merges their surveys. Those files print nothing.
package cluster
