package drill

import (
	"cmp"
	"os"
	"regexp"
	"slices"
	"strings"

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
	promised := best.has.among(d.required)
	if strings.Contains(p.stdout.String(), "\nLost:") || d.mayFork() {
		promised = kept.has.among(d.required)
		d.allowGaps()
	}
	for _, s := range append(filter(survivors, func(s survivor) bool { return s.host != kept.host }), kept) {
		if p := d.run(s.host, "recover", "apply", plan, dataDir); p.code != 0 {
			d.fail(adviceWorks, "the plan cannot be applied on %s: %s", s, p.failure())
		}
	}
	d.startNew([]*host{kept.host}, reachable, promised, "the recovery")
	return true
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
