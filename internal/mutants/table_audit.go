package main

// ofAudit are what can go wrong in the files of the audit log.
var ofAudit = []mutant{
	{"half-a-line-after-a-crash", "server/audit/files.go",
		`	if rest == 0 {`, `	if rest >= 0 {`,
		"after a crash of the machine jq stops in the middle of the log"},
	{"missing-lines-are-silent", "server/audit/log.go",
		`	if l.lost > 0 {`, `	if l.lost < 0 {`,
		"somebody fills the disk, does what he likes, and the log looks whole"},
	{"queue-without-an-end", "server/audit/log.go",
		`before+len(line) > queueBytesMax`, `before+len(line) < 0`,
		"a full disk for the log fills the member's memory"},
	{"old-files-stay", "server/audit/files.go",
		`for n := filesMax - 2; n >= 0; n-- {`, `for n := 10 * filesMax; n >= 0; n-- {`,
		"the log fills the disk"},
	{"line-breaks-in-keys", "server/audit/entry.go",
		`if ' ' <= c && c <= '~' {`, `if c <= '~' {`,
		"a client writes lines of its own into the log, with the name of its key"},
}

// ofClients are what can go wrong in what a member knows of its clients, and lets them have.
var ofClients = []mutant{
	{"values-in-the-audit-log", "server/internal/auditing/request.go",
		`o.Name, o.Key = "put", op.RequestPut.GetKey()`, `o.Name, o.Key = "put", op.RequestPut.GetValue()`,
		"whoever reads the log reads secrets"},
	{"address-as-the-client-says", "server/internal/rpcinfo/caller.go",
		`return all[len(all)-1]`, `return all[0]`,
		"a client over HTTP does what it likes in the name of another one"},
	{"log-takes-the-last-room", "server/internal/resources/disk.go",
		`there.Total == own.Total && there.Free`, `there.Total != own.Total && there.Free`,
		"the audit log fills the disk of the data, and the cluster refuses writes"},
	{"calls-that-have-ended-count", "server/internal/clientlimit/tracker.go",
		`		c.Held[Streams].Add(-1)
	}
}`, `		c.Held[Streams].Add(0)
	}
}`,
		"after 20,000 calls a client is refused for ever"},
	{"watches-that-have-ended-count", "server/internal/rpc/watch_limits.go",
		`if r.Canceled && !r.Created {`, `if false {`,
		"a client that watches one key after the other is refused some day"},
	{"connections-that-have-ended-count", "server/internal/listener/conn.go",
		`c.rejected == nil {
			c.client.Held[clientlimit.Connections].Add(-1)`, `c.rejected == nil {
			c.client.Held[clientlimit.Connections].Add(0)`,
		"after 10,000 connections a client is refused for ever"},
	{"answers-are-not-counted", "server/internal/clientlimit/tracker.go",
		`call.CountUnsent(&c.Held[ResponseBytes])`, `call.CountUnsent(nil)`,
		"a client that reads nothing takes the memory of all"},
	{"clients-are-never-forgotten", "server/internal/clientlimit/tracker.go",
		`if c.isIdle() && c.nextArrival.Load() <= now {`, `if c.isIdle() && c.nextArrival.Load() < now-1<<62 {`,
		"each address that has ever come takes memory"},
}
