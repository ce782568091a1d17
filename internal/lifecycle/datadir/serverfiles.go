package datadir

// Only a server reads and writes these files. They are here because the table lists every entry of a member directory,
// so that all of them are checked, mirrored and moved alike. The packages that use them define their bodies.
var (
	// BackupPolicyFile has the backup settings: see backuppolicy.Record. The server heals it at each start.
	BackupPolicyFile = File{
		Name: backupPolicyName, Noun: "a backup policy", Magic: "BALSABP1", BodyBytes: 1 << 20, Varies: true,
	}
	// TokenKeysFile has the keys that sign tokens: see access.TokenKeysOwner.
	TokenKeysFile = File{Name: TokenKeysName, Noun: "a token key", Magic: "BALSATK1", BodyBytes: 1 << 10, Varies: true}
	// RevisionAgesFile has an identity, and up to 4,096 ages: see compaction.RevisionAge.
	RevisionAgesFile = File{
		Name: revisionAgesName, Noun: "a revision age", Magic: "BALSARA1", BodyBytes: identityBytes + 4096*16,
		Varies: true,
	}
)
