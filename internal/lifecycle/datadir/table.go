package datadir

import "slices"

// Entry is a row of the table of a member directory. The table is closed: a new fact is a field of Facts.
type Entry struct {
	Name      string
	Mirror    Mirroring
	Replaced  Fate
	VoidAfter Events
	IfCorrupt Consequence
	// IsServers means that only a server writes it. In a library's directory, the name may be the application's.
	IsServers bool

	file     *File    // its latest format, if it consists of a magic, a body and a checksum
	inside   patterns // for a subdirectory: what any release creates in it
	evidence evidence
	isVolume bool // it may be a mount point or a symbolic link
}

// Mirroring says whether an entry has a copy, and who repairs one from the other.
type Mirroring uint8

// The values of Mirroring.
const (
	NoMirror       Mirroring = iota
	HealedByHost             // at each start, and by the scrubber
	HealedByWriter           // at each start; a repair by the host would race with a write
)

// Fate is what Replace does with an entry.
type Fate uint8

// The values of Fate. All but Stays also move aside for a restore, a recovery and a rollback to etcd.
const (
	MovesAside  Fate = iota // to Replacement.Old
	Discardable             // it moves aside, unless Discard has deleted it: its size depends on the member's data
	Used                    // by Replace itself
	Stays
)

// Events is a set of changes after which an entry no longer counts, even if a release that does not know the entry has
// made the change, and has left it in place.
type Events uint8

// The elements of Events.
const (
	NextStart      Events = 1 << iota // another epoch
	NewIncarnation                    // a replacement, a restore or a recovery
	NewCluster                        // a forced new cluster, a restore or a recovery

	newIdentity = NewIncarnation | NewCluster
)

// Consequence is what a start does if an entry is corrupt, and has no valid copy.
type Consequence uint8

// The values of Consequence.
const (
	Unread        Consequence = iota // no start reads its content
	Ignored                          // it counts as missing
	Repaired                         // from other files or from peers; if those lack the data, the start fails
	Fatal                            // the start fails
	FatalIfNeeded                    // only a start that needs its content fails, such as one whose settings lack it
)

// evidence is what the presence of an entry proves.
type evidence uint8

const (
	// ofMember entries show that a directory is a member's. An entry that a release leaves behind when it moves a flat
	// member to EtcdDir must not be one.
	ofMember evidence = iota + 1
	ofData            // the directory also has something to set aside
)

// table has each entry that outlasts an operation, in the order in which they move aside. An entry that is not listed,
// such as a certificate or an audit log, is the operator's, and stays. docs/internals/formats.md shows the table.
var table = []Entry{
	// These are first: once they have moved, no member starts on the rest.
	{Name: MirrorDir, IfCorrupt: Repaired, evidence: ofData},
	{Name: IdentityName, file: &manifestFile, Mirror: HealedByHost, IfCorrupt: Fatal, evidence: ofData},

	{Name: WALDir, inside: segmentNames, Replaced: Discardable, IfCorrupt: Repaired, evidence: ofData, isVolume: true},
	{Name: SummaryName, IfCorrupt: Repaired, evidence: ofData},
	{Name: SnapshotsDir, inside: snapshotNames, Replaced: Discardable, IfCorrupt: Repaired, evidence: ofData,
		isVolume: true},
	{Name: StoreDir, inside: storeDirNames, Replaced: Discardable, IfCorrupt: Repaired, evidence: ofData,
		isVolume: true, IsServers: true},
	{Name: Replacement.Clearing, Replaced: Used, evidence: ofData},

	{Name: epochFile.Name, file: &epochFile, Mirror: HealedByHost, IfCorrupt: Fatal, evidence: ofMember},
	{Name: promiseFile.Name, file: &promiseFile, Mirror: HealedByHost, IfCorrupt: Fatal, evidence: ofMember},
	{
		Name: InitialMembersFile.Name, file: &InitialMembersFile,
		Mirror: HealedByHost, IfCorrupt: FatalIfNeeded, evidence: ofMember,
	},
	{Name: AloneFile.Name, file: &AloneFile, Mirror: HealedByHost, VoidAfter: NewCluster, IfCorrupt: Fatal,
		evidence: ofMember},
	{Name: FenceFile.Name, file: &FenceFile, VoidAfter: NewCluster, IfCorrupt: Fatal, evidence: ofMember},
	{Name: historyFile.Name, file: &historyFile, VoidAfter: newIdentity, IfCorrupt: Ignored, evidence: ofMember},
	{Name: stoppedFile.Name, file: &stoppedFile, Mirror: HealedByHost, VoidAfter: newIdentity, IfCorrupt: Ignored,
		evidence: ofMember},
	{Name: OriginName, file: &originFile, VoidAfter: NewCluster, IfCorrupt: Ignored, evidence: ofMember},
	{Name: archiveOriginName, VoidAfter: NewCluster, IfCorrupt: Ignored, IsServers: true},
	{Name: ClientSnapshotName, IsServers: true},
	{Name: CopiesDir, inside: snapshotNames, Replaced: Discardable},
	{Name: EvidenceDir, inside: evidenceNames, Replaced: Used},
	{Name: downgradeName, IsServers: true},
	{Name: HostName},
	{Name: OutgoingDir, inside: snapshotNames, Replaced: Discardable},
	{Name: ProxiedName, IfCorrupt: Ignored},
	{Name: RemovedDir, inside: patterns{number, number + ".joined"}, Mirror: HealedByHost, IfCorrupt: Fatal},
	{Name: ReplacingName, Replaced: Used},
	{Name: SingleName},
	{Name: TimelineName, IfCorrupt: Ignored, IsServers: true},
	{Name: AppliedPlanName, IfCorrupt: FatalIfNeeded},
	{Name: ServedName, file: &servedFile, VoidAfter: NextStart, IfCorrupt: Ignored, IsServers: true},
	{Name: releaseName, file: &releaseFile, VoidAfter: NextStart, IfCorrupt: Ignored},
	{Name: TokenKeysName, file: &TokenKeysFile, VoidAfter: NewCluster, IfCorrupt: Ignored, IsServers: true},
	{Name: peerKeyName, file: &peerKeyFile, Mirror: HealedByHost, IfCorrupt: Ignored, evidence: ofMember,
		IsServers: true},
	{Name: forcedName, file: &forcedFile, IfCorrupt: Fatal},
	{Name: originalName, file: &originalFile, VoidAfter: NextStart, IfCorrupt: Ignored, IsServers: true},
	{Name: backupPolicyName, file: &BackupPolicyFile, Mirror: HealedByWriter, IfCorrupt: FatalIfNeeded,
		evidence: ofMember, IsServers: true},
	{Name: fileListName, file: &fileListFile, IfCorrupt: Fatal, IsServers: true},
	{Name: ResultsDir, inside: patterns{number}, VoidAfter: NewIncarnation, IfCorrupt: Ignored},
	{Name: revisionAgesName, file: &RevisionAgesFile, VoidAfter: newIdentity, IfCorrupt: Ignored, IsServers: true},
	{Name: factsName, file: &factsFile, Mirror: HealedByWriter, VoidAfter: newIdentity, IfCorrupt: Fatal},
	{Name: factsName + copySuffix, file: factsFile.asCopy(), IfCorrupt: Repaired},

	{Name: LockName, Replaced: Stays}, // it must stay in place while the others move
	{Name: SnapDir, Replaced: Stays, IfCorrupt: Ignored, IsServers: true},
	{Name: StampName, file: &stampFile, Replaced: Stays, IfCorrupt: Ignored, IsServers: true},
	{Name: Restore.Work, inside: restoreNames, Replaced: Stays, IsServers: true},
}

func init() {
	for _, e := range table {
		switch {
		case e.file == nil || e.Mirror == NoMirror:
		case e.file.copySuffix != "":
			e.file.Mirror = "."
		default:
			e.file.Mirror = MirrorDir
		}
	}
	identityFile.Mirror = manifestFile.Mirror
}

// Table returns the entries of a member directory.
func Table() []Entry { return slices.Clone(table) }

func namesOf(matches func(Entry) bool) (names []string) {
	for _, e := range table {
		if matches(e) {
			names = append(names, e.Name)
		}
	}
	return names
}

// Entries returns the names of the entries that belong to a member, and move with it.
func Entries() []string { return namesOf(func(e Entry) bool { return e.Replaced != Stays }) }

// Bulky returns the entries whose size depends on the member's data.
func Bulky() []string { return namesOf(func(e Entry) bool { return e.Replaced == Discardable }) }

// Volumes returns the subdirectories that may be mount points or symbolic links.
func Volumes() []string { return namesOf(func(e Entry) bool { return e.isVolume }) }

// Checksummed returns the files of a server's or a library's directory that consist of a magic, a body and a checksum.
func Checksummed(isServer bool) []string {
	return namesOf(func(e Entry) bool { return e.file != nil && (isServer || !e.IsServers) })
}

// identifyingFiles returns the metadata files that show a member.
func identifyingFiles() []string {
	return namesOf(func(e Entry) bool { return e.file != nil && e.evidence >= ofMember })
}

// dataEntries returns the entries that show a member's data.
func dataEntries() []string { return namesOf(func(e Entry) bool { return e.evidence == ofData }) }

// Files returns the files that are HealedByHost, with the epoch last.
func Files() (files []*File) {
	for _, e := range table {
		if e.Mirror == HealedByHost && e.file != nil && e.file != &epochFile {
			files = append(files, e.file)
		}
	}
	return append(files, &epochFile)
}

// ownNames matches what any release creates in a subdirectory of a member directory. It is nil for any other name.
func ownNames(dir string) patterns {
	if dir == MirrorDir {
		return append(identifyingFiles(), RemovedDir, SnapshotsDir)
	}
	if i := slices.IndexFunc(table, func(e Entry) bool { return e.Name == dir }); i >= 0 {
		return table[i].inside
	}
	return nil
}
