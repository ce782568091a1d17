package etcdapi

// What etcd's messages have no field for travels as metadata of the calls. Clients of etcd neither send nor read
// it.
const (
	// MetadataForce, with the value "true" in a call that changes members, makes the change even if a majority of
	// the resulting voters does not answer or has not started. It does not help a cluster that has no majority
	// now.
	MetadataForce = "balsa-force"
	// MetadataReplaces, in MemberAdd, is the id, in hexadecimal, of a member that is removed in the same change.
	MetadataReplaces = "balsa-replaces"
	// MetadataCatchingUp, in the headers of MemberList and Status, is the id, in hexadecimal, of a member that
	// becomes a voter as soon as it has caught up. It is there once for each such member.
	MetadataCatchingUp = "balsa-catching-up"
	// MetadataVersion, in the headers of MemberList and Status, is Config.Version. A server of etcd does not send
	// it.
	MetadataVersion = "balsa-version"
	// MetadataPeerAddress, in the headers of MemberList and Status, is the address, host:port, at which peers
	// reach the member that answers, as it was told at its start. When all members have moved, they find each
	// other by it.
	MetadataPeerAddress = "balsa-peer-address"
	// MetadataPending, in the headers of MemberList and Status, says what the current change of the members waits
	// for.
	MetadataPending = "balsa-pending"
	// MetadataLevel, in the headers of Status, is the highest level that the member understands: see Brings. Servers of
	// 0.1.0 do not send it, and understand level 1.
	MetadataLevel = "balsa-level"
	// MetadataLevelInUse, in the headers of Status, is the lowest level that a member must understand to read what
	// the cluster holds.
	MetadataLevelInUse = "balsa-level-in-use"
	// MetadataReason, in the trailer of a call, says more than etcd's error. It is there if a change of the
	// members was refused, or a request was too large.
	MetadataReason = "balsa-reason"
)

// TooLarge is the reason for refusing a request that is too large: its size and the limit.
const TooLarge = "it has %s bytes, and may have %s"
