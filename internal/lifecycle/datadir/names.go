package datadir

// The entries of a data directory, except for the metadata files, which each have a File. No other package may spell
// them out: internal/dev/tidy checks that.
const (
	LockName    = "lock"
	WALDir      = "wal"
	SummaryName = "wal-summary"
	// SnapshotsDir has the snapshots that the log continues from, OutgoingDir those made for a peer, and CopiesDir
	// those made for a caller.
	SnapshotsDir, OutgoingDir, CopiesDir = "snapshots", "offers", "copies"
	RemovedDir                           = "removed"   // the tombstones of groups
	ReplacingName                        = "replacing" // empty; the log does not record this incarnation yet
	// SingleName and HostName are empty. They say whether the directory is of Open or of OpenHost, until it has groups.
	SingleName, HostName  = "single", "host"
	ProxiedName           = "proxied"
	OriginName            = "origin"
	forcedName            = "new-history"
	archiveOriginName     = "archive-origin" // written up to 0.7.0: see ReadOrigin
	releaseName           = "balsa-release"  // an application's own file may be called release
	factsName, copySuffix = "balsa-facts", ".copy"
	// ResultsDir has a ResultsFile for each group whose on-disk state machine has applied session commands.
	ResultsDir = "session-results"
	// BackupMarkersDir has a BackupMarker for each group whose archive has had a backup.
	BackupMarkersDir = "backup-markers"
	// EvidenceDir keeps corrupt files: the last segment and snapshot, the last WAL that was rebuilt, and the last
	// directory that was replaced.
	EvidenceDir = "corrupt"

	// Only in a server's directory.
	StoreDir           = "store"
	TimelineName       = "timeline"
	ServedName         = "served"
	revisionAgesName   = "revision-ages"
	originalName       = "original"
	TokenKeysName      = "token-keys"
	peerKeyName        = "peer-key"
	backupPolicyName   = "backup-policy"
	downgradeName      = "downgrade"    // written up to 0.7.0, and ignored
	AppliedPlanName    = "applied-plan" // the plan that has created the directory
	ClientSnapshotName = "client-snapshot.tmp"
	fileListName       = "restored-files" // until the first start of a restore
	// SnapDir has etcd's db, or placeholders. StampName has their stamp.
	SnapDir, dbName, StampName = "snap", SnapDir + "/db", "placeholder-stamp"
	snapPlaceholderName        = SnapDir + "/placeholder"
	// WALPlaceholderName and WALOwnerName are in WALDir.
	WALPlaceholderName, WALOwnerName = "placeholder.wal", "member-dir"
	// EtcdFenceName is a directory that keeps etcd from starting if it is among the WAL files. etcd treats it as the
	// newest file that starts at entry 0, and cannot open it. A regular file would not work: etcd repairs it.
	EtcdFenceName = "ffffffffffffffff-0000000000000000.wal"

	// Beside a server's member directory.
	CertsDir       = "fixtures"         // of --auto-tls
	EtcdDir        = "member"           // the member directory, etcd's files, or a flat directory's placeholder
	EtcdFilesDir   = "member.pre-balsa" // where a migration keeps etcd's files
	MoveName       = "move-to-member"   // empty; the files of a flat directory are moving to EtcdDir
	ReplacedPrefix = "replaced-"        // with a time: the files of a member that a restore has displaced

	// Temporary.
	ProbeName, RestoreScratchDir, RecoveryScratchDir = "probe", "restore.tmp", "recovery.tmp"

	// LostAndFound is in the top directory of a volume.
	LostAndFound = "lost+found"

	segmentPrefix = "wal-"
)

// Patterns of the files that have a member's data.
const (
	Segments     = WALDir + "/" + segmentPrefix + "*"
	LiveSegments = Segments + "[0-9a-f]" // without temporary files
	Snapshots    = SnapshotsDir + "/snap-*"
	Checkpoints  = SnapshotsDir + "/ckpt-*"
	Stores       = StoreDir + "/store-*"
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
	{WALDir, data}, {SummaryName, data}, {SnapshotsDir, data}, {StoreDir, data}, {Replacement.Clearing, data},
	{"epoch", checksummed}, {"promise", checksummed}, {"founders", checksummed}, {"alone", checksummed},
	{"fenced", checksummed}, {"history", checksummed}, {"stopped", checksummed}, {OriginName, checksummed},
	{archiveOriginName, 0}, {ClientSnapshotName, 0}, {CopiesDir, 0}, {EvidenceDir, 0}, {downgradeName, 0},
	{HostName, 0}, {OutgoingDir, 0}, {ProxiedName, 0}, {RemovedDir, 0}, {ReplacingName, 0}, {SingleName, 0},
	{TimelineName, 0}, {AppliedPlanName, 0}, {ServedName, 0}, {releaseName, 0}, {TokenKeysName, 0},
	{peerKeyName, checksummed}, {forcedName, 0}, {originalName, 0}, {backupPolicyName, checksummed},
	{fileListName, 0}, {ResultsDir, 0}, {revisionAgesName, 0}, {BackupMarkersDir, 0},
	{factsName, 0}, {factsName + copySuffix, 0},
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
