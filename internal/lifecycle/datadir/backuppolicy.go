package datadir

// BackupPolicyFile has a server's backup settings: see backuppolicy.Record. The server heals it at each start.
var BackupPolicyFile = File{
	Name: backupPolicyName, Noun: "a backup policy", Magic: "BALSABP1", BodyBytes: 1 << 20, Varies: true,
}
