package main

// ofLease are what can go wrong where leases end.
var ofLease = []mutant{
	{"renewed-without-a-read", "lease/renewal.go",
		`		l.effects.Read = true
`, `		l.ReadEnded(l.clock, nil)
`,
		"a member that keeps the leases no longer renews one that the next keeper ends"},
	{"renewed-while-it-ends", "lease/renewal.go",
		`		if x.ending {
			return ErrNotYet
		}
`, ``,
		"a client holds a lock whose lease ends a moment later"},
	{"ended-by-whom-it-was", "lease/due.go",
		`, Keeper: l.seat.token}`, `}`,
		"a deposed leader ends leases that were renewed at the next one"},
	{"ended-whatever-grant-it-is", "lease/due.go",
		`Grant: x.Grant, Keeper`, `Keeper`,
		"a lease that has just been granted ends, because an earlier one of its id was due"},
	{"time-goes-on-from-the-last-keeper", "lease/lessor.go",
		`	l.seat = s
`, `	l.seat = s
	if l.leases != nil {
		return
	}
`,
		"a leader that comes back ends leases that others have renewed since"},
	{"ended-by-who-has-lost-the-lead", "lease/due.go",
		` || l.term != l.seat.term {`, ` {`,
		"after an outage all leases end whose clients could reach nobody"},
	{"time-without-a-bound", "lease/lessor.go",
		`min(max(0, clock-l.clock), stepMax)`, `max(0, clock-l.clock)`,
		"a clock that jumps ends all leases"},
	{"clocks-that-are-all-alike", "lease/due.go",
		`*(1+l.config.ClockDrift)`, ``,
		"a lease ends early by its holder's clock"},
	{"a-flood-of-ends", "lease/due.go",
		`l.ending < endingMax && `, ``,
		"thousands of leases that end at once hold up all writes"},
	{"refused-and-repeated-at-once", "lease/due.go",
		`x.at = l.now + endAgain`, `x.at = l.now`,
		"a member that is overloaded is kept busy with what it refuses"},
	{"revoked-and-never-forgotten", "lease/due.go",
		`if len(l.due) > l.sweep {`, `if len(l.due) > l.sweep<<20 {`,
		"leases that clients have revoked fill the memory"},
	{"renewal-from-a-failed-read", "lease/renewal.go",
		`if err == nil {`, `if err == nil || l.isKeeper() {`,
		"a keeper that is cut off confirms leases that the next one ends"},
	{"renewal-joins-an-earlier-read", "lease/renewal.go",
		`	for _, r := range l.reading {`, `	l.reading, l.next = append(l.reading, l.next...), nil
	for _, r := range l.reading {`,
		"a deposed keeper confirms a lease with a read from before the renewal"},
	{"look-renews", "lease/renewal.go",
		` && !x.ending && !r.Look {`, ` && !x.ending {`,
		"a lock stays for as long as somebody asks for its time to live"},
	{"sweep-leaves-no-heap", "lease/due.go",
		`	heap.Init(&l.due)
`, ``,
		"leases end late"},
	{"renewed-lease-blocks-the-queue", "lease/due.go",
		`			heap.Fix(&l.due, 0)
`, ``,
		"leases end late after another was renewed"},
}
