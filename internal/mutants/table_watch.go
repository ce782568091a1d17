package main

// ofWatch are what can go wrong in what clients are told of changes.
var ofWatch = []mutant{
	{"late-watcher-arrives-early", "watch/read.go",
		`		arrival = max(arrival, w.entered+1)`, `		arrival = max(arrival, 0*w.entered)`,
		"a watcher that begins in the past misses changes when it has caught up"},
	{"told-again-on-arrival", "watch/read.go",
		`		w.next = max(w.next, s.late.at)
`, ``,
		"a watcher that begins in the past is told of a change twice"},
	{"past-is-not-read", "watch/stream.go",
		`	if w.next > w.entered {`, `	if w.next > 0 {`,
		"a watcher that begins in the past is told nothing of it"},
	{"quiet-watcher-is-not-told", "watch/read.go",
		`	s.notices = append(s.notices, Response{ID: w.id, Compacted: revision})
`, ``,
		"a watcher whose past is compacted waits for ever"},
	{"window-cuts-a-revision", "watch/read.go",
		`	if revision != r.revision {`, `	if revision >= r.revision {`,
		"a change of many keys at once is told in two parts"},
	{"response-cuts-a-revision", "watch/respond.go",
		`	n, bytes := w.revisionEnd(0)`, `	n, bytes := 1, w.events[0].fieldBytes(w.previous)`,
		"a change of many keys at once is told in two parts"},
	{"mark-is-taken-too-late", "watch/read.go",
		`	s.current.at = max(s.current.at, s.marked)`, `	s.current.at = max(s.current.at, s.marked+1)`,
		"a watcher misses the first change after a pause"},
	{"progress-of-what-is-to-come", "watch/stream.go",
		`	if len(s.asked) > 0 && s.asked[0] >= s.current.at {`,
		`	if len(s.asked) > 0 && s.asked[0] > s.current.at+9 {`,
		"a client that asks how far it is hears of less than has happened, and waits"},
	{"trimmed-tail-is-used", "watch/tail.go",
		`		t.from = max(t.from, t.events[i].Revision+1)
`, ``,
		"a client that lags misses changes"},
	{"restored-store-is-not-noticed", "watch/hub.go",
		`			s.mark(before + 1)
`, `			_ = s
`,
		"a watcher at a member that was brought forward by a snapshot misses changes"},
	{"id-is-given-twice", "watch/stream.go",
		`	if w.overtaken {
		delete(s.watchers, r.ID)
	}`, ``,
		"an id stays taken for ever"},

	// what is counted

	{"events-that-wait-for-ever", "watch/respond.go",
		`	s.pending -= n
`, ``,
		"healthy clients look as if they did not read"},

	// ranges and memory

	{"far-end-not-renewed-by-join", "watch/ranges.go",
		`	b.measure()
`, ``,
		"after a cancel, other watchers of ranges miss events"},
	{"far-end-not-renewed-on-the-left", "watch/ranges.go",
		`		a.measure()
`, ``,
		"after a cancel, other watchers of ranges miss events"},
	{"far-end-not-renewed-by-rotation", "watch/ranges.go",
		`	n.right, up.left = up.left, n
	n.measure()
`, `	n.right, up.left = up.left, n
	n.far = n.end
`,
		"after a new watcher, others miss events"},
	{"cancel-ends-the-twin", "watch/ranges.go",
		`s[i].times > 0`, `s[i].times > 1`,
		"of two watchers of one range, the second hears nothing after the first is cancelled"},
	{"deferred-watchers-are-skipped", "watch/read.go",
		`	if len(g.deferred) == 0 {`, `	if len(g.deferred) >= 0 {`,
		"while memory is short, watchers miss a revision"},
	{"short-read-cuts-a-revision", "watch/read.go",
		`r.events[:r.whole], r.revision-1`, `r.events[:r.whole], r.revision`,
		"while memory is short, watchers miss a revision"},
	{"spans-without-a-bound", "watch/batch.go",
		` || s.batch.spans >= s.hub.window.told`, ``,
		"one transaction takes memory for each event and watcher"},
	{"events-are-not-charged", "watch/read.go",
		`r.short || !r.claimFirst(r.memory)`, `false`,
		"many watchers of a large delete exhaust the memory"},
}
