package main

// ofBackup are what can go wrong where data comes in from others, and goes out.
var ofBackup = []mutant{
	{"log-of-a-killed-etcd-left-out", "backup/etcdfolder.go",
		`r.Apply([]etcddata.Entry{e})`, `r.Apply(nil)`,
		"who comes from an etcd that was killed loses its last writes"},
	{"entries-of-a-leader-of-before", "internal/etcddata/wal.go",
		`append(l.entries[:at], e)`, `append(l.entries, e)`,
		"who comes from etcd has writes that its cluster had given up"},
	{"two-founders", "internal/migration/election.go",
		`f != 0 && f != b.Member`, `f == ^uint64(0)`,
		"a migration from etcd starts two clusters"},
	{"migration-without-fence", "internal/migration/layout.go",
		`os.MkdirAll(filepath.Join(l.wal(), etcddata.FenceName), 0o700)`, `os.MkdirAll(l.wal(), 0o700)`,
		"etcd starts again beside the migrated cluster"},
	{"sum-of-a-snapshot-not-checked", "backup/etcdfile.go",
		`string(got) != string(want)`, `len(got) != len(want)`,
		"a damaged backup is restored"},
	{"half-a-snapshot-has-the-name", "backup/save.go",
		`return sum.check()`, `return nil`,
		"the last good backup is replaced by a part of one"},
	{"leases-out-of-order", "internal/etcddata/write.go",
		`cmp.Compare(uint64(a.ID), uint64(b.ID))`, `cmp.Compare(a.Grant, b.Grant)`,
		"the time of a backup grows with the square of the leases"},
	{"compaction-that-was-not-finished", "internal/etcddata/db.go",
		`db.Compacted = max(db.Compacted, revision)`, `db.Compacted = revision`,
		"who comes from etcd can read what was compacted, or the data is refused"},
}

// ofRequests are what can go wrong when requests of etcd's are made the store's.
var ofRequests = []mutant{
	{"value-instead-of-none", "internal/requests/requests.go",
		`IgnoreValue: r.IgnoreValue, `, ``,
		"a put that is to leave the value as it is empties it"},
	{"compares-another-revision", "internal/requests/requests.go",
		`out.Number = c.GetModRevision()`, `out.Number = c.GetCreateRevision()`,
		"locks and elections of clients are given to two"},
	{"either-branch", "internal/requests/requests.go",
		`Success: ops(r.Success), Failure: ops(r.Failure)}`, `Success: ops(r.Success), Failure: ops(r.Success)}`,
		"a transaction whose comparison fails writes all the same"},
}
