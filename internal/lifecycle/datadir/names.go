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
	SingleName, HostName = "single", "host"
	ProxiedName          = "proxied"
	OriginName           = "origin"
	forcedName           = "new-history"
	archiveOriginName    = "archive-origin" // written up to 0.7.0: see ReadOrigin
	releaseName          = "balsa-release"  // an application's own file may be called release
	factsName            = "balsa-facts"
	copySuffix           = ".copy"
	// ResultsDir has a ResultsFile for each group whose on-disk state machine has applied session commands.
	ResultsDir = "session-results"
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
