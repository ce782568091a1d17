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
	{"values-in-the-audit-log", "server/auditrequest.go",
		`o.Name, o.Key = "put", op.RequestPut.GetKey()`, `o.Name, o.Key = "put", op.RequestPut.GetValue()`,
		"whoever reads the log reads secrets"},
	{"address-as-the-client-says", "server/caller.go",
		`return all[len(all)-1]`, `return all[0]`,
		"a client over HTTP does what it likes in the name of another one"},
	{"log-takes-the-last-room", "server/audit.go",
		`there.total == own.total && there.free`, `there.total != own.total && there.free`,
		"the audit log fills the disk of the data, and the cluster refuses writes"},
	{"calls-that-have-ended-count", "server/clients.go",
		`		c.held[ofStreams].Add(-1)
	}
}`, `		c.held[ofStreams].Add(0)
	}
}`,
		"after 20,000 calls a client is refused for ever"},
	{"watches-that-have-ended-count", "server/clientwatches.go",
		`if r.Canceled && !r.Created {`, `if false {`,
		"a client that watches one key after the other is refused some day"},
	{"connections-that-have-ended-count", "server/clientconns.go",
		`c.rejected == nil {
			c.client.held[ofConnections].Add(-1)`, `c.rejected == nil {
			c.client.held[ofConnections].Add(0)`,
		"after 10,000 connections a client is refused for ever"},
	{"answers-are-not-counted", "server/clientanswers.go",
		`call.CountUnsent(&c.held[ofAnswers])`, `call.CountUnsent(nil)`,
		"a client that reads nothing takes the memory of all"},
	{"clients-are-never-forgotten", "server/clients.go",
		`if c.hasNothing() && c.paid.Load() <= now {`, `if c.hasNothing() && c.paid.Load() < now-1<<62 {`,
		"each address that has ever come takes memory"},
}
