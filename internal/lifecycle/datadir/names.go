package datadir

// Entries of a data directory that other packages name.
const (
	LockName      = "lock"
	WALDir        = "wal"
	SummaryName   = "wal-summary"
	SnapshotsDir  = "snapshots"
	ReplacingName = "replacing" // an empty file: the log does not record this directory's incarnation yet
	// EvidenceDir keeps corrupt files: the last segment and snapshot, the last WAL that was rebuilt, and the last
	// directory that was replaced.
	EvidenceDir = "corrupt"
	// EtcdFilesDir is where a migration keeps etcd's files.
	EtcdFilesDir = "member.pre-balsa"

	segmentPrefix = "wal-"
)

type kind uint8

const (
	data kind = 1 << iota // it shows that the directory has a member's data
	checksummed
)

// entries belong to the member, and move aside when it is replaced. Add each new file here: otherwise it outlives the
// member, and applies to the next one. Entries that are not listed, such as certificates and audit logs, are the
// operator's. The lock file is not listed, because it must stay in place while the others move.
var entries = []struct {
	name string
	kind kind
}{
	{MirrorDir, data}, {IdentityName, data | checksummed}, // first: once they have moved, no member starts on the rest
	{WALDir, data}, {SummaryName, data}, {SnapshotsDir, data}, {"store", data}, {Replacement.Clearing, data},
	{"epoch", checksummed}, {"promise", checksummed}, {"founders", checksummed}, {"alone", checksummed},
	{"fenced", checksummed}, {"history", checksummed}, {"stopped", checksummed},
	{"archive-origin", 0}, {"client-snapshot.tmp", 0}, {"copies", 0}, {EvidenceDir, 0}, {"downgrade", 0}, {"host", 0},
	{"offers", 0}, {"proxied", 0}, {"removed", 0}, {ReplacingName, 0}, {"single", 0}, {"timeline", 0},
}

// Entries returns the names of all entries that belong to a member.
func Entries() []string { return entriesOf(0) }

// Checksummed returns the metadata files that consist of a magic, a body and a checksum.
func Checksummed() []string { return entriesOf(checksummed) }

func entriesOf(k kind) (names []string) {
	for _, e := range entries {
		if e.kind&k == k {
			names = append(names, e.name)
		}
	}
	return names
}
