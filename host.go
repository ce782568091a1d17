package balsa

import (
	"context"
	"iter"

	"github.com/balsa-raft/balsa/internal/node"
)

// Host is a multi-Raft process: a member of many groups, each with its own members, state machine and sessions (see
// StartGroup). The groups share one data directory and WAL, one address, one connection to each other host, and the
// limits of the host's Config. A Host is safe for concurrent use.
type Host node.Host

func (h *Host) internal() *node.Host { return (*node.Host)(h) }

// OpenHost starts a multi-Raft host. config is the same as for Open, with hosts as the members: config.ID is this
// host's ID, and config.Members are the initial hosts. Further hosts are added with Host.ChangeHosts, and start without
// config.Members.
//
//	host, err := balsa.OpenHost(ctx, balsa.Config{Dir: "data", ID: 1, Members: hosts})
//	...
//	node, err := balsa.StartGroup(ctx, host, balsa.GroupConfig{ID: 42, Members: hosts}, machine)
//
// The settings for timeouts, TLS, leases, instrumentation and snapshots apply to all groups. The groups share
// PendingBytesMax: each can use as much as it leaves free for the others. Events of a single group are logged at debug
// level, except for failures and its removal.
//
// OpenHost returns as soon as the host is running, which may be before any other host is. The host runs until Close,
// regardless of ctx. OpenHost rejects a data directory of Open or of the server, and changes nothing in it.
//
// If the host replaces a lost data directory (Config.AutoReplace, Replace), OpenHost waits for that, so that
// Host.Groups lists the groups to join again. A host that reaches no peer at first learns of the loss only when one
// dials it. OpenHost then returns at once, and Host.Groups waits instead. Host.Events announces every group that is
// found, also later: see EventNotStarted.
func OpenHost(ctx context.Context, config Config) (*Host, error) {
	h, err := node.OpenHost(ctx, config.internal())
	return (*Host)(h), err
}

// HostStatus is a host's local view at one moment.
type HostStatus struct {
	ID      NodeID
	Cluster uint64 // for Config.Join
	// Hosts is this host's view of the host list.
	Hosts []Member
	// HostsVersion identifies this list, for Change.Base. HostsPending describes what a change of it waits for, and is
	// empty if none is in progress.
	HostsVersion uint64
	HostsPending string

	Groups     int    // groups that have a Node here
	Leads      int    // groups that this host leads
	Pending    int    // proposals of all groups that wait here for their outcome
	LogBytes   int64  // the size of the shared WAL on disk
	LogWritten uint64 // bytes written to it since the start

	Unsafe  string // as in Status
	Refused uint64
	Waiting string

	// NotStarted has the groups that list this host as a member and wait for StartGroup, in ascending order: see
	// EventNotStarted. Each of them lacks a replica.
	NotStarted []GroupID
}

// Status returns the host list, and totals over this host's groups. Node.Status describes one group.
func (h *Host) Status() HostStatus { return hostStatusOf(h.internal().Status()) }

// ChangeHosts changes the host list as Node.ChangeMembers changes a group's members: it adds hosts, changes their
// addresses, and removes those that are not in c. Add a host here before you add it to a group. Remove it from all
// groups before you remove it here, because the others then forget its address.
//
// The voters among the hosts vote only on this list. With many hosts, keep a few voters and make the rest learners:
// that does not affect their roles in other groups.
func (h *Host) ChangeHosts(ctx context.Context, c Change) error {
	return h.internal().ChangeHosts(ctx, c.internal())
}

// Connections returns the connections to all other hosts, by ascending ID. All groups share them.
func (h *Host) Connections() []Connection { return connectionsOf(h.internal().Connections()) }

// Events is Node.Events for all groups that have a Node here; Event.Group identifies the group. Each group's events
// start with an EventResync, also for a group that is joined later. The loop ends with ctx.
//
// A group that lists this host and has no Node here gets an EventNotStarted instead, so test Event.Kind before you look
// up the group's Node. No loop misses that event, however late or slow it is:
//
//	for event := range host.Events(ctx) {
//		if event.Kind == balsa.EventNotStarted {
//			node, err := balsa.StartGroup(ctx, host, balsa.GroupConfig{ID: event.Group}, newMachine(event.Group))
//			...
//		}
//	}
func (h *Host) Events(ctx context.Context) iter.Seq2[Event, Status] {
	return eventsOf(h.internal().Events(ctx))
}

// Done returns a channel that is closed when the host has stopped by itself and logged why, or when Close starts: see
// Node.Done. The failure of a single group stops only that group's Node.
func (h *Host) Done() <-chan struct{} { return h.internal().Done() }

// Err returns why the host stopped, as Node.Err does. It is nil while the host runs.
func (h *Host) Err() error { return h.internal().Err() }

// Close closes the Nodes of all groups, and then the host. Acknowledged commands are durable. A second Close waits for
// the first, and returns the same error.
func (h *Host) Close() error { return h.internal().Close() }

// Abort is Close without leadership transfers: Node.Abort for all groups at once.
func (h *Host) Abort() error { return h.internal().Abort() }
