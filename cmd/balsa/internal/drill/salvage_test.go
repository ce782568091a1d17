package drill

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// salvaged is a file that "balsa data salvage" has written, and what the operator has seen of it.
type salvaged struct {
	saved
	output     string
	revision   int
	isComplete bool
}

var salvagedRevision = regexp.MustCompile(` at revision (\d+), from `)

func (d *drill) salvageLastCopy(a advice) bool {
	if len(d.members) == 1 {
		return d.salvageAndRestore(d.members[0])
	}
	cannotRebuild := func(h *host) bool {
		return isRunning(h) && strings.Count(h.server.String(), "failed to rebuild the store") > 5
	}
	mayBeSource := func(h *host) bool {
		has := d.read(h, true)
		return !isRunning(h) || has != nil && len(has.missing(d.required)) == 0 && !cannotRebuild(h)
	}
	isLastCopy := len(a.about) == 1 && len(d.onlyOn(a.about[0])) > 0
	if !strings.Contains(a.text, "the highest revision") {
		return isLastCopy && d.salvageAndRestore(a.about[0])
	}
	repairFails := d.mayLoseQuorum() && slices.ContainsFunc(d.members, cannotRebuild) &&
		!slices.ContainsFunc(d.members, mayBeSource)
	return (isLastCopy || repairFails) && d.salvageEach()
}

func (d *drill) salvageAndRestore(h *host) bool {
	d.stop(h)
	s, ok := d.runSalvage(h)
	if !ok {
		return d.restoreAnything()
	}
	return d.restoreSalvaged(s, d.required)
}

// salvageEach chooses by the commands' output alone. With the model's help, bad advice on the choice would pass.
func (d *drill) salvageEach() bool {
	d.stop(d.members...)
	var files []salvaged
	var readable []*write
	for _, h := range d.members {
		if s, ok := d.runSalvage(h); ok {
			files, readable = append(files, s), append(readable, s.has.among(d.required)...)
		}
	}
	if len(files) == 0 {
		return d.restoreAnything()
	}
	return d.restoreSalvaged(slices.MinFunc(files, func(x, y salvaged) int {
		return cmp.Or(y.revision-x.revision, strings.Count(x.output, "\n")-strings.Count(y.output, "\n"))
	}), readable)
}

func (d *drill) runSalvage(h *host) (s salvaged, ok bool) {
	s.path = d.newPath("salvaged") + ".db"
	fill := values{"DATA-DIR": {dataDir}, "FILE": {s.path}}
	p := d.run(h, d.parse(d.commandIn(d.advised, "balsa data salvage"), fill)...)
	if !exists(s.path) {
		return s, false
	}
	s.has, s.output, s.isComplete = d.contentsOf(s.path), p.stdout.String(), p.code == 0
	revision, err := strconv.Atoi(salvagedRevision.FindStringSubmatch(s.output)[1])
	must(err)
	s.revision = revision
	return s, true
}

func (d *drill) restoreSalvaged(s salvaged, expected []*write) bool {
	if missing := s.has.missing(expected); s.isComplete && len(missing) > 0 && !d.mayFork() {
		d.fail(nothingLost, "the salvage reports no loss, but lacks %s", describe(missing))
	}
	if !s.isComplete {
		d.allowGaps()
	}
	return d.restoreFileBy(d.commandIn(s.output, "balsa snapshot restore"), s.saved)
}
