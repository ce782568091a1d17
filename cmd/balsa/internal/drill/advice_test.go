package drill

import (
	"cmp"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/server/diagnosis"
	"github.com/balsa-raft/balsa/vfs"
)

// The operator reads the errors of the servers that have exited, and then the doctor's findings, and carries out the
// first instruction whose premise holds according to the model. So if you reword advice, update its phrase here.

// advice is a text, and the members that it is about.
type advice struct {
	text      string
	about     []*host
	hasLeader bool
	findings  []diagnosis.Finding
	match     []string // submatches of the remedy's phrase
}

// remedy is an instruction. do returns false if its premise is false, such as "if its volume is not mounted".
type remedy struct {
	phrase string
	do     func(*drill, advice) bool
}

var remedies = []remedy{
	{`their volumes|every member has its volume`, func(d *drill, _ advice) bool { return d.mount(d.members...) }},
	{`volume is not mounted|Mount the disk|mount this member's own`,
		func(d *drill, a advice) bool { return d.mount(a.about...) }},
	{`[Ss]tart (\w+ again|them with|all members|the other members|the members|a quorum|.* with the data)|` +
		`Restart the remaining etcd members|Start a server with that peer URL|Start again, and let|voters are present`,
		func(d *drill, _ advice) bool { return d.startStopped() }},
	{`check firewalls|the network reaches it|restore the network|reach each other|this host reaches them`,
		func(d *drill, _ advice) bool { return d.heal() }},
	{`put the previous ones back|a peer certificate that the other side does not trust`,
		func(d *drill, _ advice) bool { return d.fixCertificates() }},
	{`with --force-new-cluster`, (*drill).forceBest},
	{`Free space`, func(d *drill, _ advice) bool { return d.freeSpace() }},
	{`[Ss]tart (this server|it) with --auto-replace`, (*drill).enableAutoReplace},
	{`follow its steps to replace|says how to replace it|To continue without this directory, replace`,
		(*drill).replace},
	{`balsa members remove .*`, (*drill).removeUnknown},
	{`move \S+ aside[^.]* with --join|Move all contents of \S+ aside`, (*drill).rejoin},
	{`(\S+):2380 runs without a log: start it with an empty data directory`, (*drill).emptyForRestore},
	{`saves them for a restore`,
		func(d *drill, a advice) bool { return len(a.about) == 1 && d.salvageAndRestore(a.about[0]) }},
	{`use --join`, (*drill).useJoin},
	{`move \S+ aside, and start this server again`, (*drill).rejoin},
	{`choose the one with the right data`, (*drill).chooseCluster},
	{`bootstrapped again or were reverted`, (*drill).chooseDirectory},
	{`ompare the members' histories`, (*drill).compareHistories},
	{`balsa recover`, func(d *drill, a advice) bool {
		if strings.Contains(a.text, "compare what each can still read") {
			return d.recoverIfRepairFails(a)
		}
		return d.Seed%2 == 0 && d.forceBest(a) || d.recoverIfNoQuorum(a) // forked logs have both options
	}},
	{`balsa data salvage`, (*drill).salvageLastCopy},
	{`stop the copy`, func(d *drill, _ advice) bool { return d.stopTests() }},
	{`restore that history`, (*drill).restoreIfMissing},
	{`balsa backup promote \S+ (\w{16})`, (*drill).promote},
	{`name that one, or promote (\w{16})`,
		func(d *drill, a advice) bool { return a.match[1] == d.history && d.promote(a) && d.restartExited(a) }},
	{`remove that setting`, (*drill).unnameHistory},
	{`--backup-history`, (*drill).nameHistory},
	{`check the archive's server|the same --backup-url|and backup settings|Fix the cause and start again`,
		func(d *drill, _ advice) bool { return d.fixS3() }},
	{`must be retrieved before it can be read`, (*drill).retrieveIfUnclaimed},
	{`start without --backup-auto-restore`, (*drill).disableAutoRestore},
	{`delete \S*/data/(\S+) to start without that data`, (*drill).abandonRestore},
	{`List all members in --initial-cluster`, func(d *drill, _ advice) bool { return d.listMembers() }},
}

// follow carries out one instruction, and reports whether there was one.
func (d *drill) follow(found diagnosis.Diagnosis) bool {
	var all []advice
	for _, h := range d.members {
		if d.hasCurrentError(h) {
			all = append(all, advice{text: h.exit, about: []*host{h}})
		}
	}
	for _, f := range found.Findings {
		about := filter(d.members, func(h *host) bool { return isAbout(found, f, h) })
		lines := slices.Concat([]string{f.Advice}, f.Commands, f.Evidence)
		all = append(all, advice{text: strings.Join(lines, "\n"), about: about})
	}
	for _, a := range all {
		a.hasLeader, a.findings = found.Cluster.Leader != "", found.Findings
		for _, r := range remediesIn(a.text) {
			a.match = regexp.MustCompile(r.phrase).FindStringSubmatch(a.text)
			d.preface = "Advice about " + cmp.Or(names(a.about), "the cluster") + `: "` + a.match[0] + `"` +
				summarize(found)
			d.advised = a.text
			done := r.do(d, a)
			d.preface, d.advised = "", ""
			if done {
				return true
			}
		}
	}
	return false
}

// hasCurrentError reports whether the advice in h.exit still applies: no restart has got past that error.
func (d *drill) hasCurrentError(h *host) bool {
	if h.exit == "" || d.read(h, true) != nil {
		return false
	}
	return !isRunning(h) || !strings.Contains(h.server.String(), "serving client traffic")
}

// isAbout matches by address, because a moved disk takes its member's name to another host.
func isAbout(found diagnosis.Diagnosis, f diagnosis.Finding, h *host) bool {
	if strings.Contains(f.Problem, "runs with another data directory") { // the cluster may not know its address
		return slices.Contains(f.Members, h.name)
	}
	isNamedHere := func(m diagnosis.MemberState) bool {
		return slices.Contains(m.PeerURLs, h.peerURL()) &&
			(slices.Contains(f.Members, m.Name) || slices.Contains(f.Members, m.ID.String()))
	}
	return slices.Contains(f.Members, h.ip+":2379") || slices.Contains(f.Members, h.clientURL()) ||
		slices.ContainsFunc(found.Members, isNamedHere)
}

// remediesIn returns the instructions in the order in which they appear in the text.
func remediesIn(text string) []remedy {
	at := func(r remedy) []int { return regexp.MustCompile(r.phrase).FindStringIndex(text) }
	found := filter(remedies, func(r remedy) bool { return at(r) != nil })
	slices.SortStableFunc(found, func(a, b remedy) int { return cmp.Compare(at(a)[0], at(b)[0]) })
	return found
}

func names(hosts []*host) string {
	var all []string
	for _, h := range hosts {
		all = append(all, h.name)
	}
	return strings.Join(all, ",")
}

// startStopped starts the servers that the operator has stopped, or that wait with outdated flags. One that has exited
// would only exit again.
func (d *drill) startStopped() bool {
	stopped := filter(d.members, func(h *host) bool {
		isOutdated := !strings.HasPrefix(h.lastFlags, strings.Join(d.serverFlags(h), " "))
		return !isRunning(h) && h.exit == "" && h.restartAt.IsZero() || isOutdated && d.read(h, true) == nil
	})
	d.stop(stopped...)
	d.start(stopped...)
	return len(stopped) > 0
}

// onlyOn returns the writes of production that a member has, and no other.
func (d *drill) onlyOn(h *host) []*write {
	only := d.required
	for _, other := range d.others(h) {
		only = d.read(other, true).missing(only)
	}
	for _, other := range d.others(h) {
		for _, dir := range d.directories(other) {
			if len(only) > 0 {
				only = d.contentsOf(dir).missing(only)
			}
		}
	}
	if len(only) == 0 || d.tip == nil {
		return nil
	}
	return d.contentsOf(h.data()).among(only)
}

// compareHistories continues the history that has production's writes, as docs/operate/member-stopped.md says.
func (d *drill) compareHistories(a advice) bool {
	if len(a.about) != 1 {
		return false
	}
	h := a.about[0]
	if !d.mayFork() {
		d.fail(adviceWorks, "no write can have been lost, but the advice about %s is: %s", h, a.text)
	}
	if len(d.onlyOn(h)) > 0 {
		return d.recoverCluster(h)
	}
	return d.replace(a)
}

func (d *drill) chooseDirectory(a advice) bool {
	return d.isAboutLastCopy(a) && d.recoverCluster(a.about[0])
}

func (d *drill) enableAutoReplace(a advice) bool {
	if len(a.about) != 1 || a.about[0].autoReplace {
		return false
	}
	if strings.Contains(a.text, "follow its steps") && (!a.hasLeader || d.Seed%2 == 0 && replacementIn(a) != nil) {
		return false
	}
	h := a.about[0]
	h.autoReplace = true
	d.restart(h)
	return true
}

var replacement = regexp.MustCompile(`(?m)^  (balsa members replace (\w+) (\S+).*)\n.*`)

// replacementIn returns the doctor's command and its next step, for the member at a host's URL, or else for that of its
// directory.
func replacementIn(a advice) (match []string) {
	h := a.about[0]
	for _, f := range a.findings {
		for _, m := range replacement.FindAllStringSubmatch(f.Advice, -1) {
			if m[3] == h.peerURL() || m[3] == "PEER-URL" && strings.Contains(f.Evidence[0], h.ip+":") {
				return m
			} else if m[2] == h.memberID() {
				match = m
			}
		}
	}
	return match
}

// replace carries out the doctor's steps.
func (d *drill) replace(a advice) bool {
	if len(a.about) != 1 {
		return false
	}
	m := replacementIn(a)
	if m == nil {
		return false
	}
	for _, h := range d.members { // after a swap, the member may be on another host
		h.intact = h.intact && h.memberID() != m[2]
	}
	d.reconfigured = true
	d.stop(a.about[0])
	command := d.parse(m[1], values{"PEER-URL": {a.about[0].peerURL()}})
	return d.run(d.shell, command...).code == 0 && d.rejoinBy(a, m[0])
}

// forceBest continues with the member that has most of production's writes.
func (d *drill) forceBest(a advice) bool {
	if a.hasLeader || !strings.Contains(a.text, forkedLogs) {
		return false
	}
	d.force(d.bestOf(filter(d.members, isRunning)))
	return true
}

func (d *drill) bestOf(hosts []*host) *host {
	missing := map[*host]int{}
	for _, h := range hosts {
		missing[h] = len(d.contentsOf(h.data()).missing(d.required))
	}
	return slices.MinFunc(hosts, func(x, y *host) int { return cmp.Compare(missing[x], missing[y]) })
}

// removeUnknown removes a member that no host runs, as after a revert or a move.
func (d *drill) removeUnknown(a advice) bool {
	mayBeIt := func(h *host) bool { return d.read(h, false) == nil }
	return a.hasLeader && !slices.ContainsFunc(a.about, mayBeIt) && d.runPrinted(d.shell, a.match[0]).code == 0
}

func (d *drill) rejoin(a advice) bool {
	if len(a.about) == 1 && a.text == a.about[0].exit {
		return d.rejoinBy(a, "") // the URLs in an error are those from before the exit
	}
	return d.rejoinBy(a, a.text)
}

func (d *drill) rejoinBy(a advice, steps string) bool {
	if len(a.about) != 1 || !a.hasLeader {
		return false
	}
	if only := d.onlyOn(a.about[0]); len(only) > 0 {
		d.fail(adviceWorks, "only %s has %s, but the advice is to discard them: %s", a.about[0], describe(only), a.text)
	}
	d.joinBy(steps, a.about[0])
	return true
}

// joinEmpty starts servers with empty directories and --join.
func (d *drill) joinEmpty(hosts ...*host) { d.joinBy("", hosts...) }

// joinBy is joinEmpty, with the commands and URLs of printed steps.
func (d *drill) joinBy(steps string, hosts ...*host) {
	d.stop(hosts...)
	for _, h := range hosts {
		d.logf("  move the data directory of %s aside", h)
		d.mount(h)
		d.stop(h)
		d.emptyBy(steps, h)
		h.joins, h.emptied, d.reconfigured = true, true, true
		h.printedFlags = d.joinFlags(h, steps)
	}
	d.start(hosts...)
}

// emptyBy runs the command for a fenced survivor, if the steps have one.
func (d *drill) emptyBy(steps string, h *host) {
	state, _ := datadir.Inspect(vfs.OS(), h.data()) // it may have none
	commands := filter(commandsIn(steps, `\(cd `), func(line string) bool { return isFor(line, h.memberID()) })
	if len(commands) == 0 || state.Successor == 0 {
		d.moveAside(h)
		return
	}
	d.runInShell(h, commands[0])
	d.checkFile(h)
	h.intact, h.corrupted, h.outdated = false, false, false
}

func (d *drill) emptyForRestore(a advice) bool {
	named := filter(d.members, func(h *host) bool { return h.ip == a.match[1] })
	for _, h := range named {
		if only := d.onlyOn(h); len(only) > 0 {
			d.fail(adviceWorks, "only %s has %s, but the advice is to discard them: %s", h, describe(only), a.text)
		}
		d.joinEmpty(h)
	}
	return len(named) > 0
}

func (d *drill) useJoin(a advice) bool {
	if len(a.about) != 1 || a.about[0].joins || !a.hasLeader {
		return false
	}
	a.about[0].joins = true
	d.restart(a.about[0])
	return true
}

// chooseCluster keeps the cluster that has most of production's writes.
func (d *drill) chooseCluster(a advice) bool {
	if d.mount(d.members...) {
		return true
	}
	a.about = filter(d.members, isRunning)
	best := d.bestOf(a.about)
	mark := d.write(best)
	if mark == nil {
		return d.startStopped() || d.heal() || d.recoverCluster(best)
	}
	d.sleep(tick * 10)
	d.joinEmpty(filter(a.about, func(h *host) bool { return d.read(h, true)[mark.id] == 0 })...)
	return true
}

func (d *drill) recoverIfNoQuorum(a advice) bool {
	if a.hasLeader {
		return false
	}
	// The manual's first option is to start the members that have data.
	if d.startStopped() || d.heal() || d.freeSpace() || d.fixCertificates() || d.mount(d.members...) {
		return true
	}
	if !d.mayLoseQuorum() {
		d.fail(adviceWorks, "a quorum has intact directories, but the only advice left is a recovery: %s", a.text)
	}
	return d.recoverCluster(nil)
}

func (d *drill) restoreIfMissing(a advice) bool {
	has := d.read(d.members[0], false)
	return has != nil && len(has.missing(d.claimed)) > 0 && d.restoreArchiveTo(newest)
}

func (d *drill) promote(a advice) bool {
	fill := values{"BACKUP-URL": {archiveURL}, "HISTORY": {a.match[1]}}
	return d.run(d.shell, d.parse(d.commandIn(a.text, "balsa backup promote"), fill)...).code == 0
}

// retrieveIfUnclaimed ends cold storage if the archive has lost all claims. With one, old histories must block nothing.
func (d *drill) retrieveIfUnclaimed(advice) (retrieved bool) {
	d.s3.with(func() {
		for key := range d.s3.objects {
			if strings.HasPrefix(key, "prod/owner/current-") {
				return
			}
		}
		retrieved, d.s3.cold = len(d.s3.cold) > 0, nil
	})
	return retrieved
}

func (d *drill) restartExited(a advice) bool {
	for _, h := range a.about {
		d.restart(h)
	}
	return true
}

func (d *drill) nameHistory(advice) bool {
	return d.history != "" && d.setFlags("--backup-history", d.history)
}

func (d *drill) unnameHistory(advice) bool { return d.setFlags() }

// setFlags restarts all members with these additional flags, unless they have them.
func (d *drill) setFlags(flags ...string) bool {
	if !slices.ContainsFunc(d.members, func(h *host) bool { return !slices.Equal(h.flags, flags) }) {
		return false
	}
	for _, h := range d.members {
		h.flags = flags
		d.restart(h)
	}
	return true
}

// abandonRestore is for an automatic restore that was interrupted, and has been disabled since.
func (d *drill) abandonRestore(a advice) bool {
	if d.AutoRestore || len(d.claimed) > 0 || len(a.about) != 1 {
		return false
	}
	h := a.about[0]
	d.stop(h)
	d.logf("  delete %s on %s", a.match[1], h)
	must(os.RemoveAll(filepath.Join(h.data(), a.match[1])))
	d.start(h)
	return true
}

func (d *drill) disableAutoRestore(a advice) bool {
	if len(d.claimed) > 0 || len(a.about) == 0 || a.text != a.about[0].exit {
		return false
	}
	d.mayFork()
	d.AutoRestore, d.mayLowerRevision = false, true
	for _, h := range d.members {
		h.flags = nil
		d.restart(h)
	}
	return true
}
