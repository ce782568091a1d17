package balsa

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/balsa-raft/balsa/host"
	"github.com/balsa-raft/balsa/raft"
)

// GroupID identifies a Raft group of a Host. It ranges from 1 to GroupIDMax, and must never be reused.
//
// Definition:
//
//	type GroupID uint64
type GroupID = raft.GroupID

// GroupIDMax is the largest GroupID. The range is large enough for IDs that are hashes of names.
const GroupIDMax GroupID = 1<<groupIDBits - 1

const groupIDBits = 48

// GroupConfig selects the group that a host joins. ID is required, and either Members or Join unless the host's data
// directory has the group already.
type GroupConfig struct {
	ID GroupID
	// Members are the group's initial members, the same on each of them: host IDs, with Learner and Priority. Their IDs
	// are part of the group's identity, so the list stays the same after membership changes (Node.ChangeMembers).
	// Groups with the same ID and other initial members are unrelated.
	//
	// Address, Name and Data are ignored: they are the hosts'. So the list of all hosts can be passed as it is. If
	// no member has a Priority, SpreadLeaders sets them.
	Members []Member
	// Join is for a host that was, or will be, added to an existing group. Set it instead of Members, to the
	// Status.Cluster of any member of the group. Cluster returns the same number for the group's initial GroupConfig.
	Join uint64
	// Archive enables continuous backup for this group. The default is the Config.Archive of the host.
	Archive *Archive
}

// Cluster returns the group's cluster ID, as in Status.Cluster of its Nodes. It is derived from ID and the IDs of
// Members, so members with different lists ignore each other: see Config.Cluster.
func (c GroupConfig) Cluster() uint64 {
	if c.Join != 0 {
		return c.Join
	}
	var b []byte
	for _, id := range (Config{Members: c.Members}).memberIDs() {
		b = binary.LittleEndian.AppendUint64(b, uint64(id))
	}
	sum := sha256.Sum256(b)
	tag := 1 + binary.LittleEndian.Uint64(sum[:])%groupTags
	return tag<<groupIDBits | uint64(c.ID)
}

// groupTags is the number of tags. A tag is the high bits of a group number, and distinguishes groups that have the
// same ID. The highest tag is reserved for the group of all hosts, and zero for a group started with Open.
const groupTags = 1<<(64-groupIDBits) - 2

// idOf returns the group ID in a group number, without the tag.
func idOf(number raft.GroupID) GroupID { return number & GroupIDMax }

// validate returns an error for the first invalid field. Addresses must have been removed from c.Members.
func (c GroupConfig) validate() error {
	switch {
	case c.ID == 0 || c.ID > GroupIDMax:
		return fmt.Errorf("balsa: GroupConfig.ID %d is not within 1..%d", c.ID, GroupIDMax)
	case c.Join != 0 && len(c.Members) > 0:
		return errors.New("balsa: GroupConfig.Members and GroupConfig.Join exclude each other: set Members to " +
			"bootstrap a group, or Join to join one")
	case c.Join != 0 && idOf(raft.GroupID(c.Join)) != c.ID:
		return fmt.Errorf("balsa: GroupConfig.Join %x is not the Status.Cluster of a group with the ID %d",
			c.Join, c.ID)
	case len(c.Members) > 0 && !slices.ContainsFunc(c.Members, func(m Member) bool { return !m.Learner }):
		return errors.New("balsa: GroupConfig.Members are all learners: at least one must be a voter")
	}
	return validateMembers("GroupConfig.Members", c.Members, true)
}

// Join makes this host a member of a group, with its own state machine, while the other groups keep running. It
// restores the state machine from the data directory, and returns as soon as this member is running, which may be
// before there is a leader. If ctx ends or the host is closed earlier, Join interrupts the restore and fails; it can be
// retried. Once Join has returned, the member runs until its Node or the host is closed, regardless of ctx.
//
// A successful Join is durable: Host.Groups lists the group after a restart or a power failure. The first Join of a
// group costs one fsync, which concurrent calls share. A closed Node's data is kept for the next Join; Host.Remove
// deletes it. While a group has no entries here, a Join with another GroupConfig corrects the previous one.
//
// Join rejects Members if too few of them are hosts for a quorum, and a group that all hosts have removed. On a host
// that waits to be added to a cluster (see Config), Join blocks until then.
func Join[C, R any](ctx context.Context, h *Host, config GroupConfig, user StateMachine[C, R]) (*Node[C, R], error) {
	config.Members = withoutAddresses(config.Members)
	if err := errors.Join(ctx.Err(), config.validate(), config.Archive.validate()); err != nil {
		return nil, err
	}
	if err := h.awaitAdded(ctx); err != nil {
		return nil, err
	}
	if err := h.awaitReplaced(ctx); err != nil {
		return nil, err
	}
	release, err := h.claim(config.ID)
	if err != nil {
		return nil, err
	}
	defer release()
	number, mistaken, err := h.numberOf(ctx, config)
	if err != nil {
		return nil, err
	}
	m, err := newMachine(user)
	if err != nil {
		return nil, err
	}
	if err := m.checkLoss(h.hosts.config.Logger, config.Join == 0 && !h.isStored(number)); err != nil {
		return nil, err
	}
	if mistaken != 0 {
		if err := h.delete(mistaken); err != nil {
			return nil, err
		}
	}
	n := newNode(ctx, h.hosts.process, number, m)
	n.owner = h
	config.Archive = cmp.Or(config.Archive, n.config.Archive)
	m.prepareArchive(config.Archive)
	raftConfig := n.config.raft()
	raftConfig.Configuration = config.configuration()
	raftConfig.FirstLeader = preferredLeader(raftConfig.Configuration)
	if n.group, err = n.host.Join(number, raftConfig, n.machine.forHost()); err != nil {
		if !h.isStored(number) {
			n.supportedVersions.Delete(number)
		}
		return nil, err
	}
	m.group.Store(n.group)
	n.startArchive(config.Archive, config.ID)
	if err := h.register(&n.replica); err != nil {
		n.stopArchive(&n.replica)
		n.group.Leave()
		return nil, err
	}
	n.group.OnStop(n.markStopped)
	n.startEvents()
	return n, nil
}

// configuration returns the group's initial members. It is empty for a member that joins.
func (c GroupConfig) configuration() raft.Configuration {
	return Config{Members: withDefaultPriorities(c.ID, c.Members)}.configuration()
}

// preferredLeader returns the voter with the highest priority, or zero if there is none.
func preferredLeader(c raft.Configuration) (id NodeID) {
	highest := -1
	for _, m := range c.Members {
		if m.Suffrage == raft.Voter && int(m.Priority) > highest {
			id, highest = m.ID, int(m.Priority)
		}
	}
	return id
}

// withoutAddresses returns the members as a group stores them: addresses, names and data belong to the hosts.
func withoutAddresses(members []Member) []Member {
	members = slices.Clone(members)
	for i := range members {
		members[i].Address, members[i].Name, members[i].Data = "", "", ""
	}
	return members
}

// withDefaultPriorities assigns priorities with SpreadLeaders, unless a member already has one.
func withDefaultPriorities(id GroupID, members []Member) []Member {
	if slices.ContainsFunc(members, func(m Member) bool { return m.Priority != 0 }) {
		return members
	}
	members = slices.Clone(members)
	for i := range members {
		// Hosts that read GroupConfig.Members from a Status at different times must compute the same priorities.
		members[i].Promoting, members[i].Leaving = false, false
	}
	return SpreadLeaders(id, members)
}

// SpreadLeaders balances leadership: it returns the members with priorities that are derived from the group's ID and
// their own. Over many groups with the same members, each member leads about as many, and the groups of a failed member
// are spread over the others. Pass the result to Node.ChangeMembers when the members change. A member that is Promoting
// counts as a voter, and one that is Leaving does not.
func SpreadLeaders(id GroupID, members []Member) []Member {
	members = slices.Clone(members)
	rank := func(m Member) uint64 {
		b := binary.LittleEndian.AppendUint64(nil, uint64(id))
		sum := sha256.Sum256(binary.LittleEndian.AppendUint64(b, uint64(m.ID)))
		return binary.LittleEndian.Uint64(sum[:])
	}
	votes := func(m Member) bool { return !m.Leaving && (!m.Learner || m.Promoting) }
	for i := range members {
		members[i].Priority = 0
		for _, other := range members {
			if votes(members[i]) && votes(other) && rank(other) < rank(members[i]) {
				members[i].Priority++
			}
		}
	}
	return members
}

// cluster returns Status.Cluster.
func (n *Node[C, R]) cluster() uint64 {
	if n.owner != nil {
		return uint64(n.number)
	}
	return n.host.Identity().ClusterID
}

// withHostAddresses fills in each member's address, name and data from its host.
func (n *Node[C, R]) withHostAddresses(members []Member) []Member {
	if n.owner != nil {
		hosts := n.members.Configuration().WithLabels(n.config.labels())
		for i := range members {
			hostMember, _ := hosts.Member(members[i].ID)
			members[i].Address, members[i].Name, members[i].Data = hostMember.Address, hostMember.Name, hostMember.Data
		}
	}
	return members
}

// The functions below validate a GroupConfig against the host's data directory and the other hosts, for Join.

// claim reserves the ID of a group that is not joined, until release. Otherwise one call could delete a group as empty
// while another one joins it.
func (h *Host) claim(id GroupID) (release func(), _ error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.claimed[id] || h.joined[h.numbers[id]] != nil {
		return nil, errorf("%w: group %d; close its Node first", host.ErrJoined, id)
	}
	h.claimed[id] = true
	return func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		delete(h.claimed, id)
	}, nil
}

// storedNumber returns the group number under which this host stores a group, or zero.
func (h *Host) storedNumber(id GroupID) raft.GroupID {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.numbers[id]
}

// numberOf returns the group number that config selects. mistaken, if not zero, is the number from an earlier Join that
// config corrects: that group has no entries, and must be deleted first. The caller must have claimed the ID.
func (h *Host) numberOf(ctx context.Context, config GroupConfig) (number, mistaken raft.GroupID, _ error) {
	stored := h.storedNumber(config.ID)
	if config.Join == 0 && len(config.Members) == 0 {
		if stored == 0 {
			return 0, 0, fmt.Errorf("balsa: this host has no data for group %d: set GroupConfig.Members or "+
				"GroupConfig.Join", config.ID)
		}
		return stored, 0, nil
	}
	number = raft.GroupID(config.Cluster())
	if stored == 0 {
		return number, 0, h.checkViable(ctx, config)
	}
	switch entries, hasInitialMembers, _, err := h.hosts.host.Inspect(stored); {
	case err != nil:
		return 0, 0, err
	case stored != number && entries:
		return 0, 0, fmt.Errorf("balsa: this host has a group %d that started with other members, as cluster %x: "+
			"GroupConfig.Members are the initial members, even if others were added since", config.ID, stored)
	case stored != number:
		return number, stored, h.checkViable(ctx, config)
	case !entries && hasInitialMembers && config.Join != 0: // as an initial member it could bootstrap the group again
		return number, stored, nil
	}
	return number, 0, nil
}

// deleteEmpty deletes a group without entries, and fails if it has any. The caller must have claimed the ID.
func (h *Host) deleteEmpty(id GroupID) error {
	number := h.storedNumber(id)
	if number == 0 {
		return nil
	}
	switch entries, _, _, err := h.hosts.host.Inspect(number); {
	case err != nil:
		return err
	case entries:
		return errorf("%w: group %d", ErrGroupExists, id)
	}
	return h.delete(number)
}

// viableTimeouts is how many election timeouts checkViable waits for other hosts.
const viableTimeouts = 2

// checkViable rejects the Members of a group that is new to this host if they could not elect a leader. In doubt it
// accepts them. It waits for other hosts only if the local check finds a problem.
func (h *Host) checkViable(ctx context.Context, config GroupConfig) error {
	initial, number := config.configuration(), raft.GroupID(config.Cluster())
	if _, is := initial.Member(h.hosts.config.ID); !is {
		return nil // the initial members may have been replaced long ago
	}
	_, _, removed, err := h.hosts.host.Inspect(number)
	if err != nil || !removed && h.missingHosts(initial) == nil {
		return err
	}
	queryCtx, cancel := context.WithTimeout(ctx, viableTimeouts*h.hosts.config.ElectionTimeout)
	defer cancel()
	if _, err := h.hosts.Read(queryCtx, Linearizable); err != nil { // this host's list of hosts may be stale
		return ctx.Err()
	}
	if removed && h.isRemovedEverywhere(queryCtx, number) {
		return fmt.Errorf("balsa: group %d was removed from all hosts, and its ID cannot be used again: "+
			"choose a new ID", config.ID)
	}
	if missing := h.missingHosts(initial); !removed && missing != nil {
		return fmt.Errorf("balsa: group %d would have no quorum: GroupConfig.Members %x are not hosts; add them with "+
			"Host.ChangeHosts first, or set GroupConfig.Join if the group exists already", config.ID, missing)
	}
	return ctx.Err()
}

// missingHosts returns the voters that are not hosts, if the remaining voters are not a quorum.
func (h *Host) missingHosts(initial raft.Configuration) (missing []uint64) {
	hosts, voters := h.hosts.members.Configuration(), initial.Voters()
	for _, id := range voters {
		if _, is := hosts.Member(id); !is {
			missing = append(missing, uint64(id))
		}
	}
	if len(hosts.Members) == 0 || 2*len(missing) < len(voters) { // a new host knows no others until it is added
		return nil
	}
	return missing
}

// Responses to an anyEntries query, sent in the version field. A 0.2.0 host does not support the query, and returns no
// member.
const (
	hasNoEntries Index = 1 + iota
	hasEntries
)

// isRemovedEverywhere reports whether every other host confirms that it has no entries for the group.
func (h *Host) isRemovedEverywhere(ctx context.Context, number raft.GroupID) bool {
	hosts := h.hosts.members.Configuration().Members
	gone := make(chan bool, len(hosts))
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	for _, m := range hosts {
		go func() {
			if m.ID == h.hosts.config.ID {
				gone <- true
				return
			}
			a, err := h.hosts.transport.Ask(ctx, m.Address, anyEntries+strconv.FormatUint(uint64(number), 16))
			gone <- err == nil && a.ClusterID == h.hosts.cluster() && a.Member == m.ID && a.At == hasNoEntries
		}()
	}
	all := true
	for range hosts {
		if !<-gone {
			all = false
			cancel()
		}
	}
	return all
}

// serveEntriesQuery responds to an anyEntries query.
func (p *process) serveEntriesQuery(group string) (member NodeID, incarnation uint64, version Index) {
	number, _ := strconv.ParseUint(group, 16, 64)
	version = hasEntries
	if entries, _, _, err := p.host.Inspect(raft.GroupID(number)); !entries && err == nil {
		version = hasNoEntries
	}
	return p.config.ID, p.host.Identity().Incarnation, version
}
