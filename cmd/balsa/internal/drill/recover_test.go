package drill

import (
	"cmp"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/internal/lifecycle/recovery"
)

// survivor is a host with a report.
type survivor struct {
	*host
	path   string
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

// recoverCluster follows docs/operate/disaster-recovery.md. chosen is nil unless the operator wants that host's data.
func (d *drill) recoverCluster(chosen *host) bool {
	reachable := d.shutDown()
	d.fixS3()
	var survivors []survivor
	for _, h := range reachable {
		if path := d.newPath("report"); d.run(h, "recover", "report", dataDir, path).code == 0 {
			survivors = append(survivors, survivor{h, path, readRecoveryFile(path).Report, d.contentsOf(h.data())})
		}
	}
	if len(survivors) == 0 {
		return d.restoreAnything()
	}
	best := slices.MinFunc(survivors, func(a, b survivor) int {
		return cmp.Compare(len(a.has.missing(d.required)), len(b.has.missing(d.required)))
	})
	if i := slices.IndexFunc(survivors, func(s survivor) bool { return s.host == chosen }); i >= 0 {
		best = survivors[i]
	}
	plan := d.newPath("plan")
	flags := []string{"--out", plan}
	if best.host == chosen {
		flags = append(flags, "--survivor", best.report.Member.String())
	}
	p, survivors := d.planRecovery(flags, survivors, best)
	if p.code != 0 && len(best.has.among(d.required)) > 0 {
		d.fail(adviceWorks, "%s has production's data, but there is no plan: %s", best, p.failure())
	} else if p.code != 0 {
		return d.restoreAnything()
	}
	id := readRecoveryFile(plan).Plan.Survivor
	kept := survivors[slices.IndexFunc(survivors, func(s survivor) bool { return s.report.Member == id })]
	d.checkComparison(p, kept)
	promised := best.has.among(d.required)
	if strings.Contains(p.stdout.String(), "\nLost:") || d.mayFork() {
		promised = kept.has.among(d.required)
		d.allowGaps()
	}
	for _, s := range append(filter(survivors, func(s survivor) bool { return s.host != kept.host }), kept) {
		p = d.run(s.host, "recover", "apply", plan, dataDir)
		if p.code != 0 {
			d.fail(adviceWorks, "the plan cannot be applied on %s: %s", s, p.failure())
		}
	}
	d.checkServerCommands(p)
	d.startNew([]*host{kept.host}, reachable, promised, "the recovery")
	return true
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

var deadFlag = regexp.MustCompile(`add (--dead) (\S+)`)

// planRecovery runs "balsa recover plan" again and again, and does what each error says.
func (d *drill) planRecovery(flags []string, survivors []survivor, best survivor) (*process, []survivor) {
	if d.Backup {
		flags = append(flags, "--backup-url", archiveURL)
	}
	for {
		args := []string{"recover", "plan"}
		for _, s := range survivors {
			args = append(args, s.path)
		}
		p := d.run(d.laptop, append(args, flags...)...)
		asks := func(flag string) bool { return strings.Contains(p.failure(), flag) && !slices.Contains(flags, flag) }
		switch fewer := onePerMember(survivors, best); {
		case asks("--survivor"):
			flags = append(flags, "--survivor", best.report.Member.String())
		case asks("--dead"):
			flags = append(flags, deadFlag.FindStringSubmatch(p.failure())[1:]...)
		case asks("--force"):
			flags = append(flags, "--force")
		case asks("pass only") && len(fewer) < len(survivors):
			survivors = fewer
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
