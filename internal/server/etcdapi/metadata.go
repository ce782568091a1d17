package etcdapi

// These gRPC metadata keys carry what etcd's messages have no field for. etcd's clients neither send nor read them.
// Member IDs are hexadecimal.
const (
	// MetadataForce with the value "true" forces a membership change even if a quorum of the resulting voters is
	// unreachable or has not started. It does not help a cluster that has already lost quorum.
	MetadataForce = "balsa-force"
	// MetadataReplaces in a MemberAdd request is the ID of a member to remove in the same change.
	MetadataReplaces = "balsa-replaces"

	// MetadataCatchingUp in the headers of MemberList and Status has one value for each member that becomes a voter
	// once it has caught up: its ID.
	MetadataCatchingUp = "balsa-catching-up"
	// MetadataVersion in the headers of MemberList and Status is the version of the binary. etcd does not send it.
	MetadataVersion = "balsa-version"
	// MetadataPeerAddress in the headers of MemberList and Status is the peer address, host:port, with which the
	// responding member was started. Members use it to find each other after all have changed address.
	MetadataPeerAddress = "balsa-peer-address"
	// MetadataPending in the headers of MemberList and Status says what the membership change in progress is waiting
	// for.
	MetadataPending = "balsa-pending"
	// MetadataLevel in the headers of Status is the highest feature level that the member supports: see Brings.
	MetadataLevel = "balsa-level"
	// MetadataLevelInUse in the headers of Status is the feature level that a member must support to read the cluster's
	// data.
	MetadataLevelInUse = "balsa-level-in-use"
	// MetadataBackupAge in the headers of Status is the age of the newest restorable moment, such as 1m5s, or
	// "unknown". Only a member with a backup archive sends it.
	MetadataBackupAge = "balsa-backup-age"
	// MetadataBackupError in the headers of Status says why the archive is failing, if it is.
	MetadataBackupError = "balsa-backup-error"
	// MetadataAuthState in the headers of Usage/Members changes with each change of users, roles or permissions. The
	// console then checks whether its user may still see what it shows.
	MetadataAuthState = "balsa-auth-state"

	// MetadataReason in a trailer adds detail to etcd's error text, for example when a membership change is rejected or
	// a request is too large.
	MetadataReason = "balsa-reason"
)

// TooLarge is the format of the reason for a request that is too large: its size and the limit.
// Programs may parse the trailer with it, so its wording must not change.
const TooLarge = "it has %s bytes, and may have %s"
