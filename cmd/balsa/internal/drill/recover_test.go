package drill

import (
	"cmp"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/internal/base/remedy"
	"github.com/balsa-raft/balsa/internal/recovery"
)

// survivor is a host with a report.
type survivor struct {
	*host
	path   string
	next   string // the command that its report has printed
	report *recovery.Report
	has    contents
}

func readRecoveryFile(path string) recovery.File {
	b, err := os.ReadFile(path)
	must(err)
	f, err := recovery.Decode(b)
	must(err)
	return f
}

// recoverCluster runs the commands of a recovery, each as the previous one has printed it. chosen is nil unless the
// operator wants that host's data.
func (d *drill) recoverCluster(chosen *host) bool { return d.recoverWith(chosen, nil) }

func (d *drill) recoverWith(chosen *host, flags []string) bool {
	reachable := d.shutDown()
	d.fixS3()
	survivors := d.reportSurvivors(reachable)
	if len(survivors) == 0 {
		return d.restoreAnything()
	}
	best := slices.MinFunc(survivors, func(a, b survivor) int {
		return cmp.Compare(len(a.has.missing(d.required)), len(b.has.missing(d.required)))
	})
	if i := slices.IndexFunc(survivors, func(s survivor) bool { return s.host == chosen }); i >= 0 {
		best = survivors[i]
	}
	if best.host == chosen {
		flags = append(flags, "--survivor", best.report.Member.String())
	}
	p, survivors := d.planRecovery(flags, survivors, best)
	if p.code != 0 && len(best.has.among(d.required)) > 0 {
		d.fail(adviceWorks, "%s has production's data, but there is no plan: %s", best, p.failure())
	} else if p.code != 0 {
		return d.restoreAnything()
	}
	plan := readRecoveryFile("plan.json").Plan
	kept := survivors[slices.IndexFunc(survivors, func(s survivor) bool { return s.report.Member == plan.Survivor })]
	d.checkComparison(p, kept)
	promised := best.has.among(d.required)
	if strings.Contains(p.stdout.String(), "\nLost:") || d.mayFork() {
		promised = kept.has.among(d.required)
		d.allowGaps()
	}
	var archived contents
	if plan.TakesArchive() {
		archived, _ = d.restoreTest()
		promised = append(promised, archived.among(d.required)...)
	}
	apply := d.applyPlan(p, survivors)
	if skip := stepOf(apply.advice(), remedy.SkipArchive); skip.Command != "" && archived == nil {
		return d.recoverWith(chosen, d.flagsIn(skip))
	}
	d.expectSuccess(apply)
	d.startRecovered(apply, kept, reachable, promised)
	return true
}

// reportCommand returns the first command of a recovery. If the advice only names another one, that must lead to it.
func (d *drill) reportCommand() string {
	named := "balsa recover"
	switch d.advised.Action {
	case remedy.StartRecovery, remedy.RecoverReadable:
		return d.advised.Command
	case remedy.PlanRecovery, remedy.RecoverLastCopy, remedy.CompareHistories:
		named = cmp.Or(d.advised.Command, named)
	}
	return d.commandIn(d.runSilently(d.shell, d.parse(named, nil)...).String(), "balsa recover report")
}

func (d *drill) reportSurvivors(hosts []*host) (survivors []survivor) {
	command := d.reportCommand()
	for _, h := range hosts {
		path := d.newPath("report")
		fill := values{"DIR": {dataDir}, "DATA-DIR": {dataDir}, "n1.json": {path}, "report.json": {path}}
		p := d.run(h, d.parse(command, fill)...)
		if p.code == 0 {
			next := d.commandIn(p.stdout.String(), "balsa recover plan")
			report := readRecoveryFile(path).Report
			survivors = append(survivors, survivor{h, path, next, report, d.contentsOf(h.data())})
		}
	}
	return survivors
}

// isFor reports whether the comment of a command names a member.
func isFor(line, member string) bool { return strings.HasSuffix(line, "(member "+member+")") }

// applyPlan runs the commands that a plan has printed, up to the first that fails. It returns the last one.
func (d *drill) applyPlan(plan *process, survivors []survivor) (last *process) {
	commands := commandsIn(plan.stdout.String(), "balsa recover apply")
	if len(commands) != len(survivors) {
		d.fail(adviceWorks, "there are %d survivors, but the plan says: %s", len(survivors), plan)
	}
	for _, line := range commands {
		if _, last = d.runApply(line, survivors); last.code != 0 {
			break
		}
		d.checkServerCommands(last)
	}
	return last
}

// runApply runs one of those commands on the host that its comment names.
func (d *drill) runApply(line string, survivors []survivor) (*host, *process) {
	on := filter(survivors, func(s survivor) bool { return isFor(line, s.report.Member.String()) })
	if len(on) != 1 {
		d.fail(adviceWorks, "the plan does not say where to run %s", line)
	}
	return on[0].host, d.run(on[0].host, d.parse(line, values{"KEY-FILE": {d.identityFile}})...)
}

var clientAddress = regexp.MustCompile(`[\d.]+:2379`)

// startRecovered follows the steps that "balsa recover apply" has printed.
func (d *drill) startRecovered(apply *process, kept survivor, reachable []*host, promised []*write) {
	// The survivor may have moved since it published its URL, or never have published one.
	update := func(text string) string {
		return strings.ReplaceAll(clientAddress.ReplaceAllString(text, kept.ip+":2379"), "CLIENT-URL", kept.clientURL())
	}
	steps, join := update(apply.stdout.String()), stepOf(apply.advice(), remedy.JoinAt)
	if join.Command != "" {
		join.Command, join.Endpoints = update(join.Command), kept.clientURL()
		if kept.report.Store.Auth && !strings.Contains(steps, "BALSA_USER") {
			d.fail(adviceWorks, "a member needs a login to join, but the steps are: %s", steps)
		}
	}
	kept.printedFlags = d.serverFlags(kept.host) // its usual configuration, which may have --join
	others := d.startInitial([]*host{kept.host}, reachable, promised, "the recovery")
	d.joinBy(join, commandsIn(steps, `\(cd `), others...)

	defer d.postponeCrash()()
	d.runSilently(d.laptop, d.parse(d.commandIn(steps, "balsa doctor"), nil)...) // check follows its advice
	save := d.commandIn(steps, "balsa snapshot save")
	// A login needs a quorum, which is lost for a moment if the second voter crashes.
	if !d.await(time.Minute, func() bool { return d.runPrinted(d.laptop, save).code == 0 }) {
		d.fail(adviceWorks, "the recovered cluster cannot be backed up with %s", save)
	}
}

// checkComparison fails if a plan denies that it loses what the archive has.
func (d *drill) checkComparison(plan *process, kept survivor) {
	said := plan.stdout.String()
	if !strings.Contains(said, "no newer writes") || strings.Contains(said, "\nLost:") || d.mayFork() {
		return
	}
	archived, _ := d.restoreTest()
	if missing := kept.has.missing(archived.among(d.required)); len(missing) > 0 {
		d.fail(nothingLost, "the archive has %s, and %s does not, but the plan says: %s", describe(missing), kept, said)
	}
}

// recoverIdle recovers from a member that has missed no revision: only elections, or a change of a user or a lease.
func (d *drill) recoverIdle(h *host) {
	if len(d.members) < 3 || !d.isSound() {
		return
	}
	d.pace = 0
	others, losesChange := d.others(h), d.random.IntN(2) == 0
	finish := d.prepareChange(others[0], pick(d, changeKinds))
	d.moveLeader(h)
	d.sleep(3 * time.Second)
	d.kill(h)
	d.awaitReady(others[0])
	if losesChange {
		finish()
	}
	d.sleep(reactionTime)
	d.powerOff(others...)
	d.pace = time.Second
	if d.random.IntN(2) == 0 {
		d.forceNewCluster(h)
	} else {
		d.recoverCluster(nil)
	}
	d.sleep(2 * reactionTime)
	if said := summarize(d.doctor()); !losesChange && strings.Contains(said, "recovery has lost") {
		d.fail(quiet, "no client has written since %s stopped, but the doctor reports:%s", h, said)
	}
}

// planRecovery runs "balsa recover plan" again and again, and does what it says.
func (d *drill) planRecovery(flags []string, survivors []survivor, best survivor) (*process, []survivor) {
	for {
		args := d.parse(survivors[0].next, nil)
		for _, s := range survivors[1:] {
			args = append(args, s.path)
		}
		p := d.run(d.laptop, append(args, flags...)...)
		flagsOf := func(action remedy.Action) []string { return d.flagsIn(stepOf(p.advice(), action)) }
		asks := func(action remedy.Action) bool {
			return advises(p.advice(), action) && !slices.Contains(flags, flagsOf(action)[0])
		}
		switch fewer := onePerMember(survivors, best); {
		case asks(remedy.ChooseSurvivor):
			flags = append(flags, flagsOf(remedy.ChooseSurvivor)[0], best.report.Member.String())
		case asks(remedy.DeclareDead):
			flags = append(flags, flagsOf(remedy.DeclareDead)...)
		case asks(remedy.ForceRecovery):
			flags = append(flags, flagsOf(remedy.ForceRecovery)...)
		case advises(p.advice(), remedy.DropReports) && len(fewer) < len(survivors):
			survivors = fewer
		case advises(p.advice(), remedy.SkipArchive) && !slices.Contains(flags, flagsOf(remedy.SkipArchive)[1]):
			flags = append(flags, flagsOf(remedy.SkipArchive)...)
		case d.Backup && asks(remedy.CompareArchive):
			flags = append(flags, flagsOf(remedy.CompareArchive)[0], archiveURL)
		default:
			return p, survivors
		}
	}
}

// onePerMember keeps one survivor for each member of the best one's cluster.
func onePerMember(survivors []survivor, best survivor) []survivor {
	kept := []survivor{best}
	for _, s := range survivors {
		isSame := func(o survivor) bool { return o.report.Member == s.report.Member }
		if s.report.Cluster == best.report.Cluster && !slices.ContainsFunc(kept, isSame) {
			kept = append(kept, s)
		}
	}
	return kept
}
