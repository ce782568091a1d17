package drill

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/base/remedy"
	"github.com/balsa-raft/balsa/internal/diagnosis"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/vfs"
)

// The operator reads the errors of the servers that have exited, and then the doctor's findings, and carries out the
// first step whose premise holds according to the model.

// advice is a remedy, and the members that it is about.
type advice struct {
	remedy.Step // the one to carry out
	steps       remedy.Remedy
	text        string // for the story
	about       []*host
	isFromExit  bool
	hasLeader   bool
	found       diagnosis.Diagnosis
	waited      time.Duration // since the last step
}

// procedures carry out the actions. Each returns false if its premise is false, such as "if its volume is not mounted".
var procedures = map[remedy.Action]func(*drill, advice) bool{
	remedy.MountAllVolumes:    func(d *drill, _ advice) bool { return d.mount(d.members...) },
	remedy.MountVolume:        func(d *drill, a advice) bool { return d.mount(a.about...) },
	remedy.StartMembers:       anywhere((*drill).startStopped),
	remedy.UseListedDirectory: anywhere((*drill).startStopped),
	remedy.FixNetwork:         anywhere((*drill).heal),
	remedy.FixCertificates:    anywhere((*drill).fixCertificates),
	remedy.FreeSpace:          anywhere((*drill).freeSpace),

	remedy.EnableAutoReplace: (*drill).enableAutoReplace,
	remedy.GiveUpDirectory:   (*drill).replace,
	remedy.RemoveMember:      (*drill).removeUnknown,
	remedy.Rejoin:            (*drill).rejoin,
	remedy.UseJoin:           (*drill).useJoin,

	remedy.ForceNewCluster:  (*drill).forceBest,
	remedy.ChooseCluster:    (*drill).chooseCluster,
	remedy.RecoverLastCopy:  func(d *drill, a advice) bool { return d.chooseDirectory(a) || d.recoverOrForce(a) },
	remedy.CompareHistories: func(d *drill, a advice) bool { return d.compareHistories(a) || d.recoverOrForce(a) },
	remedy.PlanRecovery:     (*drill).recoverOrForce,
	remedy.StartRecovery:    (*drill).recoverOrForce,
	remedy.CompleteRecovery: (*drill).recoverOrForce,
	remedy.AbortRecovery:    (*drill).abortRecovery,
	remedy.RecoverReadable:  (*drill).recoverIfRepairFails,
	remedy.Salvage:          (*drill).salvageLastCopy,
	remedy.SalvageSuccessor: (*drill).salvageSuccessor,

	remedy.StopCopy:           anywhere((*drill).stopTests),
	remedy.RestoreHistory:     (*drill).restoreIfMissing,
	remedy.PromoteHistory:     (*drill).promote,
	remedy.ChooseNewHistory:   (*drill).promoteNamed,
	remedy.NameHistory:        (*drill).nameHistory,
	remedy.FixArchive:         anywhere((*drill).fixS3),
	remedy.RestartArchive:     (*drill).restartArchive,
	remedy.UnsetHistory:       (*drill).unnameHistory,
	remedy.RetrieveObject:     (*drill).retrieveIfUnclaimed,
	remedy.EmptyForRestore:    (*drill).emptyForRestore,
	remedy.DisableAutoRestore: (*drill).disableAutoRestore,
	remedy.AbandonRestore:     (*drill).abandonRestore,
	remedy.ChooseMember:       (*drill).keepNestedMember,
	remedy.ListAllMembers:     anywhere((*drill).listMembers),
}

// anywhere adapts a procedure that does not depend on which members the advice is about.
func anywhere(do func(*drill) bool) func(*drill, advice) bool {
	return func(d *drill, _ advice) bool { return do(d) }
}

// stepOf returns the first step with this action, or the zero Step.
func stepOf(steps remedy.Remedy, action remedy.Action) remedy.Step {
	if i := slices.IndexFunc(steps, func(s remedy.Step) bool { return s.Action == action }); i >= 0 {
		return steps[i]
	}
	return remedy.Step{}
}

func advises(steps remedy.Remedy, action remedy.Action) bool {
	return stepOf(steps, action).Action != ""
}

// follow carries out one step, and reports whether there was one.
func (d *drill) follow(found diagnosis.Diagnosis, waited time.Duration) bool {
	for _, a := range d.gatherAdvice(found) {
		a.hasLeader, a.found, a.waited = found.Cluster.Leader != "", found, waited
		for _, a.Step = range a.steps {
			if d.carryOut(a) {
				return true
			}
		}
	}
	return false
}

func (d *drill) gatherAdvice(found diagnosis.Diagnosis) (all []advice) {
	for _, h := range filter(d.members, d.hasCurrentError) {
		all = append(all, advice{steps: h.exitSteps, text: h.exit, about: []*host{h}, isFromExit: true})
	}
	for _, f := range found.Findings {
		about := filter(d.members, func(h *host) bool { return isAbout(found, f, h) })
		lines := slices.Concat([]string{f.Advice}, f.Commands, f.Evidence)
		all = append(all, advice{steps: f.Remedy, text: strings.Join(lines, "\n"), about: about})
	}
	return all
}

func (d *drill) carryOut(a advice) bool {
	do := procedures[a.Action]
	if do == nil {
		return false
	}
	d.preface = fmt.Sprintf("Advice about %s: %s%s", cmp.Or(names(a.about), "the cluster"), a.Action,
		summarize(a.found))
	d.advised = a.Step
	defer func() { d.preface, d.advised = "", remedy.Step{} }()
	return do(d, a)
}

// hasCurrentError reports whether the advice in h.exit still applies: no restart has got past that error.
func (d *drill) hasCurrentError(h *host) bool {
	if h.exit == "" || d.read(h, true) != nil {
		return false
	}
	return !isRunning(h) || !d.hasStarted(h)
}

// isAbout matches by address, because a moved disk takes its member's name to another host.
func isAbout(found diagnosis.Diagnosis, f diagnosis.Finding, h *host) bool {
	if advises(f.Remedy, remedy.UseListedDirectory) { // the cluster may not know its address
		return slices.Contains(f.Members, h.name)
	}
	isNamedHere := func(m diagnosis.MemberState) bool {
		return slices.Contains(m.PeerURLs, h.peerURL()) &&
			(slices.Contains(f.Members, m.Name) || slices.Contains(f.Members, m.ID.String()))
	}
	return slices.Contains(f.Members, h.ip+":2379") || slices.Contains(f.Members, h.clientURL()) ||
		slices.ContainsFunc(found.Members, isNamedHere)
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
	isHere := func(m diagnosis.MemberState) bool { return isListedAt(a.found, m.ID.String(), h) }
	return d.replace(a) || !slices.ContainsFunc(a.found.Members, isHere) && d.rejoinBy(a, remedy.Step{})
}

func (d *drill) chooseDirectory(a advice) bool {
	return d.isAboutLastCopy(a) && d.recoverCluster(a.about[0])
}

func (d *drill) enableAutoReplace(a advice) bool {
	if len(a.about) != 1 || a.about[0].autoReplace {
		return false
	}
	hasAlternative := advises(a.steps, remedy.GiveUpDirectory)
	if hasAlternative && (!a.hasLeader || d.Seed%2 == 0 && replacementIn(a) != nil) {
		return false
	}
	h := a.about[0]
	h.autoReplace = true
	d.restart(h)
	return true
}

// replacementIn returns the doctor's steps from its ReplaceMember on, for the member at a host's URL, or else for that
// of its directory.
func replacementIn(a advice) (steps remedy.Remedy) {
	h := a.about[0]
	for _, f := range a.found.Findings {
		for i, s := range f.Remedy {
			switch {
			case s.Action != remedy.ReplaceMember || !advises(f.Remedy[i:], remedy.JoinAt):
			case s.PeerURL == h.peerURL() || s.PeerURL == "" && isListedAt(a.found, s.Member, h):
				return f.Remedy[i:]
			case s.Member == h.memberID():
				steps = f.Remedy[i:]
			}
		}
	}
	return steps
}

func isListedAt(found diagnosis.Diagnosis, id string, h *host) bool {
	return slices.ContainsFunc(found.Members, func(m diagnosis.MemberState) bool {
		urls := slices.Concat(m.ClientURLs, m.PeerURLs)
		return m.ID.String() == id && (slices.Contains(urls, h.clientURL()) || slices.Contains(urls, h.peerURL()))
	})
}

// replace carries out the doctor's steps.
func (d *drill) replace(a advice) bool {
	if len(a.about) != 1 {
		return false
	}
	steps := replacementIn(a)
	if steps == nil {
		return false
	}
	for _, h := range d.members { // after a swap, the member may be on another host
		h.intact = h.intact && h.memberID() != steps[0].Member
	}
	d.reconfigured = true
	d.stop(a.about[0])
	command := d.parse(steps[0].Command, values{"PEER-URL": {a.about[0].peerURL()}})
	return d.run(d.shell, command...).code == 0 && d.rejoinBy(a, stepOf(steps, remedy.JoinAt))
}

// forceBest continues with the member that has most of production's writes.
func (d *drill) forceBest(a advice) bool {
	if a.hasLeader || !advises(a.steps, remedy.ForceNewCluster) {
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
	isGone := a.Command != "" && a.hasLeader && !slices.ContainsFunc(a.about, mayBeIt)
	return isGone && d.runPrinted(d.shell, a.Command).code == 0
}

func (d *drill) rejoin(a advice) bool {
	if a.isFromExit {
		return d.rejoinBy(a, remedy.Step{}) // the URLs in an error are those from before the exit
	}
	return d.rejoinBy(a, stepOf(a.steps, remedy.JoinAt))
}

func (d *drill) rejoinBy(a advice, join remedy.Step) bool {
	if len(a.about) != 1 || !a.hasLeader {
		return false
	}
	if only := d.onlyOn(a.about[0]); len(only) > 0 {
		d.fail(adviceWorks, "only %s has %s, but the advice is to discard them: %s", a.about[0], describe(only), a.text)
	}
	d.joinBy(join, nil, a.about[0])
	return true
}

// joinEmpty starts servers with empty directories and --join.
func (d *drill) joinEmpty(hosts ...*host) { d.joinBy(remedy.Step{}, nil, hosts...) }

// joinBy is joinEmpty, with a printed --join, and the printed commands that move data aside.
func (d *drill) joinBy(join remedy.Step, moves []string, hosts ...*host) {
	d.stop(hosts...)
	for _, h := range hosts {
		d.logf("  move the data directory of %s aside", h)
		d.mount(h)
		d.stop(h)
		d.emptyBy(moves, h)
		h.joins, h.emptied, d.reconfigured = true, true, true
		h.printedFlags = d.joinFlags(h, join)
	}
	d.start(hosts...)
}

// emptyBy runs the command for a fenced survivor, if there is one.
func (d *drill) emptyBy(moves []string, h *host) {
	state, _ := datadir.Inspect(vfs.OS(), h.member()) // it may have none
	commands := filter(moves, func(line string) bool { return isFor(line, h.memberID()) })
	if len(commands) == 0 || state.Successor == 0 {
		d.moveAside(h)
		return
	}
	d.runInShell(h, commands[0])
	d.checkFile(h)
	h.intact, h.corrupted, h.outdated = false, false, false
}

func (d *drill) emptyForRestore(a advice) bool {
	named := filter(d.members, func(h *host) bool { return h.ip+":2380" == a.Address })
	for _, h := range named {
		if only := d.onlyOn(h); len(only) > 0 {
			d.fail(adviceWorks, "only %s has %s, but the advice is to discard them: %s", h, describe(only), a.text)
		}
		d.joinEmpty(h)
	}
	return len(named) > 0
}

// useJoin also updates a --join that names former members.
func (d *drill) useJoin(a advice) bool {
	if len(a.about) != 1 || !a.hasLeader {
		return false
	}
	h := a.about[0]
	if h.joins && !strings.Contains(a.text, condition.ErrNoPeer.Error()) {
		return false
	}
	h.joins, h.joinsAt = true, nil
	d.restart(h)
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

// recoverOrForce takes either option for forked logs.
func (d *drill) recoverOrForce(a advice) bool {
	return d.Seed%2 == 0 && d.forceBest(a) || d.recoverIfNoQuorum(a)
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
	fill := values{"BACKUP-URL": {archiveURL}, "HISTORY": {a.History}}
	return a.History != "" && a.Command != "" && d.run(d.shell, d.parse(a.Command, fill)...).code == 0
}

// restartArchive follows FixArchive, so the members reach the real archive.
func (d *drill) restartArchive(a advice) bool {
	return a.hasLeader && a.Command != "" && d.run(d.shell, d.parse(a.Command, nil)...).code == 0
}

// promoteNamed keeps the history in --backup-history, if that is production's.
func (d *drill) promoteNamed(a advice) bool {
	a.Command = stepOf(a.steps, remedy.PromoteHistory).Command
	return a.History == d.history && d.promote(a) && d.restartExited(a)
}

// retrieveIfUnclaimed ends cold storage if the archive has lost all claims. With one, old histories must block nothing.
func (d *drill) retrieveIfUnclaimed(advice) (retrieved bool) {
	d.s3.with(func() {
		for _, key := range d.s3.objects.Names("") {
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
	d.logf("  delete %s on %s", a.File, h)
	must(os.RemoveAll(filepath.Join(h.member(), a.File)))
	d.start(h)
	return true
}

func (d *drill) disableAutoRestore(a advice) bool {
	if len(d.claimed) > 0 || !a.isFromExit {
		return false
	}
	d.mayFork()
	d.AutoRestore, d.mayLowerRevision = false, true
	for _, h := range d.members {
		h.flags = []string{"--unsafe-bootstrap"}
		d.restart(h)
	}
	return true
}

// keepNestedMember undoes the extraction of a flat directory's backup beside member/.
func (d *drill) keepNestedMember(a advice) bool {
	if len(a.about) != 1 {
		return false
	}
	h := a.about[0]
	d.stop(h)
	d.logf("  move the files beside member/ away on %s", h)
	kept := datadir.Layout{Old: filepath.Join("..", filepath.Base(d.newPath("data")))}
	must(datadir.Install{FS: vfs.OS(), Dir: h.data(), Layout: kept}.Clear())
	d.start(h)
	return true
}
