package recovery

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/balsa-raft/balsa/internal/base/escape"
	"github.com/balsa-raft/balsa/internal/base/remedy"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
)

// Options are the operator's decisions. Members are given by name or ID.
type Options struct {
	Dead       []string
	Survivor   string // empty: the one with the newest log
	Force      bool   // plan even though the survivors are a quorum
	KeepSite   bool   // the other survivors become voters, instead of being fenced
	Rehearse   bool   // the new cluster fences nobody, and accepts no writes
	Bump       int64  // the least that is added to a server's revision
	KeepLeases bool   // even if writes may be lost
	Nonce      uint64 // random
}

// Plan says which survivor becomes the new cluster. It is valid while the directories match its reports.
type Plan struct {
	NewCluster ID       `json:"new_cluster"`
	Survivor   ID       `json:"survivor"`
	Revision   int64    `json:"revision,omitempty"` // the least first revision of a server's new cluster
	Reports    []Report `json:"reports"`
	Dead       []ID     `json:"dead,omitempty"`
	// KeepLeases lets clients renew the old leases, even if writes may be lost.
	KeepLeases bool `json:"keep_leases,omitempty"`
	// Foreign are the survivors whose directory is not from the history of the chosen one.
	Foreign []ID `json:"foreign,omitempty"`
	// Voters are those of the new cluster after a takeover, including the chosen survivor. Other plans have none.
	Voters []ID `json:"voters,omitempty"`
	// Archive is nil unless the old cluster's backup archive was compared.
	Archive *Archive `json:"archive,omitempty"`
}

// NewPlan chooses the survivor. Its errors say which option or report is missing.
func NewPlan(reports []Report, o Options) (*Plan, error) {
	p := &Plan{Reports: slices.Clone(reports), KeepLeases: o.KeepLeases}
	slices.SortFunc(p.Reports, func(a, b Report) int { return cmp.Compare(a.Member, b.Member) })
	if err := p.checkEarlierPlan(o.Force); err != nil {
		return nil, err
	}
	if err := p.checkReports(); err != nil {
		return nil, err
	}
	if err := p.choose(o.Survivor); err != nil {
		return nil, err
	}
	for i := range p.Reports {
		p.Reports[i].Fingerprints = nil // they are large, and only the choice needs them
	}
	if err := p.declareDead(o.Dead); err != nil {
		return nil, err
	}
	if !o.Force && p.hasQuorum() {
		return nil, fmt.Errorf("the survivors are a quorum: start them normally, which loses nothing, and then "+
			"replace the dead members. %w",
			remedy.Do(remedy.ForceRecovery, "If they cannot start, add {command}").Err())
	}
	if o.Rehearse && !o.KeepSite {
		return nil, errors.New("--rehearse is only for a takeover: add --keep-site")
	}
	if o.KeepSite {
		if err := p.keepSite(); err != nil {
			return nil, err
		}
	}
	p.NewCluster = ID(lineage.RecoveredID(uint64(p.Chosen().Cluster), o.Nonce))
	if o.Rehearse {
		p.NewCluster = ID(lineage.Rehearsal(o.Nonce))
	}
	for _, r := range p.Reports {
		if r.Store != nil { // clients may have seen the revisions of any survivor
			p.Revision = max(p.Revision, r.Store.Revision+o.Bump)
		}
	}
	return p, nil
}

// checkEarlierPlan rejects the reports of a cluster that has never replaced the old one. A plan for that cluster would
// lose the old one's newer writes, and not look for its members.
func (p *Plan) checkEarlierPlan(isForced bool) error {
	hasStarted := slices.ContainsFunc(p.Reports, func(r Report) bool { return !r.Pending && !r.IsEmpty() })
	for _, r := range p.Reports {
		var problem string
		switch {
		//mutant:false plan-recovers-a-rehearsal
		case lineage.IsRehearsal(uint64(r.Cluster)):
			problem = "is rehearsing a takeover"
		case r.Pending && !hasStarted && !isForced:
			problem = "has an earlier plan, whose cluster has not started"
		default:
			continue
		}
		abort := remedy.Args{File: datadir.AppliedPlanPath(r.Dir), Dir: r.Dir}
		return fmt.Errorf("%s %s. %w", p.label(r.Member), problem, abort.Show(remedy.AbortRecovery,
			"Abort that plan on each survivor, and then make new reports. On this one, run").Err())
	}
	return nil
}

func (p *Plan) checkReports() error {
	for i := 1; i < len(p.Reports); i++ {
		switch a, b := p.Reports[i-1], p.Reports[i]; {
		case a.Cluster != b.Cluster:
			return fmt.Errorf("%s belongs to cluster %v, but %s to cluster %v: %s%w", p.label(a.Member), a.Cluster,
				p.label(b.Member), b.Cluster, earlierPlanHint(uint64(a.Cluster), uint64(b.Cluster)),
				remedy.Do(remedy.DropReports, "pass only the reports of the cluster to recover").Err())
		case a.Member == b.Member:
			return fmt.Errorf("there are two reports of %s, (%v) and (%v): %w", p.label(a.Member), a, b,
				remedy.Do(remedy.DropReports, "pass only one").Err())
		}
	}
	return nil
}

// earlierPlanHint is for the clusters of two reports, of which one may be from after the apply of a plan.
func earlierPlanHint(a, b uint64) string {
	if !lineage.IsRecoveredFrom(a, b) && !lineage.IsRecoveredFrom(b, a) {
		return ""
	}
	return `an earlier plan was applied on one of them. Complete that plan, or undo it with "balsa recover abort", ` +
		"and make new reports. Otherwise "
}

// Origin returns the origin of a server's new cluster.
func (p *Plan) Origin() datadir.Origin {
	origin, last := p.Chosen().Origin(), p.keptEnd(p.Chosen().main().ID)
	origin.Index, origin.Term, origin.Revision = uint64(last.Index), uint64(last.Term), uint64(p.KeptRevision())
	return origin
}

// Chosen returns the report of the survivor that becomes the new cluster.
func (p *Plan) Chosen() Report {
	r, _ := p.Report(p.Survivor)
	return r
}

// Report returns the report of a survivor.
func (p *Plan) Report(id ID) (Report, bool) {
	if i := slices.IndexFunc(p.Reports, func(r Report) bool { return r.Member == id }); i >= 0 {
		return p.Reports[i], true
	}
	return Report{}, false
}

// Member returns what the reports know of a member, preferably the chosen one.
func (p *Plan) Member(id ID) Member {
	best := Member{}
	for _, r := range append([]Report{p.Chosen()}, p.Reports...) {
		if m := r.member(id); best.ID == 0 || best.Name == "" && m.Name != "" {
			best = m
		}
	}
	best.ID = id
	return best
}

// Others returns the members of the old cluster, except for the chosen one.
func (p *Plan) Others() (others []Member) {
	for _, m := range p.Chosen().main().Members {
		if m.ID != p.Survivor {
			others = append(others, p.Member(m.ID))
		}
	}
	return others
}

func (p *Plan) label(id ID) string { return p.Member(id).Label() }

// find resolves a name or an ID. The chosen log comes first: in an older one, a replaced member has the same name.
// Of two members of one log with that name, the one without a report is meant.
func (p *Plan) find(name string) (ID, error) {
	var known []string
	for _, r := range append([]Report{p.Chosen()}, p.Reports...) {
		var found ID
		for _, m := range r.main().Members {
			_, isReported := p.Report(found)
			matches := p.isNamed(m.ID, name) && !slices.Contains(p.Dead, m.ID)
			if matches && (found == 0 || isReported) {
				found = m.ID
			}
			known = append(known, p.label(m.ID))
		}
		if found != 0 {
			return found, nil
		}
	}
	slices.Sort(known)
	return 0, fmt.Errorf("%q is given twice or is not a member: the members are %s",
		name, strings.Join(slices.Compact(known), ", "))
}

func (p *Plan) isNamed(id ID, name string) bool {
	name = strings.TrimSpace(name)
	return name == p.Member(id).NameOrID() || strings.EqualFold(strings.TrimLeft(name, "0"), id.String())
}

func (p *Plan) isRebootstrap(r Report) bool {
	return slices.ContainsFunc(p.Reports, func(o Report) bool { return r.record().IsSecondBootstrap(o.record()) })
}

func (p *Plan) choose(wanted string) error {
	candidates := slices.DeleteFunc(slices.Clone(p.Reports), func(r Report) bool {
		if wanted != "" {
			return r.IsEmpty() || !p.isNamed(r.Member, wanted)
		}
		return r.IsEmpty() || p.isRebootstrap(r)
	})
	switch {
	case len(candidates) == 0 && wanted != "":
		return p.undecided(fmt.Sprintf("there is no report of %q, or its log is empty", wanted))
	case len(candidates) == 0 && slices.ContainsFunc(p.Reports, func(r Report) bool { return r.Migrated }):
		return errors.New(`the migration from etcd has not completed, and the data is still in etcd's files: run ` +
			`"balsa migrate rollback" on each host`)
	case len(candidates) == 0:
		return errors.New(`no survivor has data of this cluster: restore a backup with "balsa snapshot restore"`)
	}
	best := slices.MaxFunc(candidates, func(a, b Report) int {
		return slices.Compare(rank(a, candidates), rank(b, candidates))
	})
	for _, r := range candidates {
		switch a, b := p.label(best.Member), p.label(r.Member); {
		case best.record().MayBeSecondBootstrap(r.record()):
			return p.undecided(fmt.Sprintf("%s and %s disagree about the membership, so one of them may have "+
				"bootstrapped a second cluster from an empty directory", a, b))
		case best.Diverged && !r.Diverged:
			return p.undecided(fmt.Sprintf("%s has the newest log, but its state has diverged from the cluster's", a))
		case r.mayHaveForked(best):
			return p.undecided(fmt.Sprintf("%s has the newest log, but %s has stopped because a disk was reverted, "+
				"and may have acknowledged writes that the others lack", a, b))
		case r.mayHaveLossesOf(best):
			return p.undecided(p.describeLosses(best, r) + `; "balsa data salvage" lists the lost keys`)
		}
	}
	p.Survivor = best.Member
	for _, r := range p.Reports {
		if lineage.Compare(best.record(), r.record()).Proves(lineage.OtherBootstrap) {
			p.Foreign = append(p.Foreign, r.Member)
		}
	}
	return nil
}

// describeLosses compares best, which is partly unreadable, with another survivor that may have what it has lost.
func (p *Plan) describeLosses(best, other Report) string {
	a, b := p.label(best.Member), p.label(other.Member)
	if other.main().Last.Compare(best.main().Last) < 0 {
		return fmt.Sprintf("%s has the newest log, but is partly unreadable. %s may have the lost data, but lacks "+
			"later writes, including deletions", a, b)
	}
	return fmt.Sprintf("%s and %s are both partly unreadable, and have lost different data", a, b)
}

// rank orders survivors: by the number of groups with state, then by the number in which no other survivor is ahead,
// then by what is readable. Voters win a tie.
func rank(r Report, all []Report) []int {
	var groups, newest, voter int
	for _, g := range r.Groups {
		if g.Last.Index > 0 {
			groups++
		}
		if !slices.ContainsFunc(all, func(o Report) bool { return o.group(g.ID).Last.Compare(g.Last) > 0 }) {
			newest++
		}
	}
	if r.member(r.Member).Voter {
		voter = 1
	}
	return []int{groups, newest, -len(r.unreadable()), voter}
}

func (p *Plan) undecided(cause string) error {
	var list strings.Builder
	for _, r := range p.Reports {
		fmt.Fprintf(&list, "\n  %s: %v", p.label(r.Member), r)
		for _, loss := range r.unreadable() {
			fmt.Fprintf(&list, "\n    %s", loss)
		}
	}
	choose := remedy.Do(remedy.ChooseSurvivor, "Choose the one with your data by {command}")
	return fmt.Errorf("%s. %w:%s", cause, choose.Err(), &list)
}

// declareDead checks that each member is either reported or dead. A forgotten one may have the newest log.
func (p *Plan) declareDead(names []string) error {
	for _, name := range names {
		id, err := p.find(name)
		if err != nil {
			return fmt.Errorf("--dead: %w", err)
		}
		if _, ok := p.Report(id); ok {
			return fmt.Errorf("%s has a report, and is also declared dead: remove it from --dead", p.label(id))
		}
		p.Dead = append(p.Dead, id)
	}
	var missing, described []string
	for _, m := range p.Others() {
		if _, ok := p.Report(m.ID); !ok && !slices.Contains(p.Dead, m.ID) {
			missing = append(missing, m.NameOrID())
			described = append(described, m.Label()+" ("+escape.Line(m.Address)+")")
		}
	}
	if len(missing) > 0 {
		add := remedy.Args{Member: strings.Join(missing, ",")}.Do(remedy.DeclareDead, "add {command}")
		return fmt.Errorf(`there is no report of %s: run "balsa recover report" there or, if the data is permanently `+
			"lost, %w", strings.Join(described, ", "), add.Err())
	}
	return nil
}

// history returns the reports that share the chosen one's history.
func (p *Plan) history() []Report {
	return slices.DeleteFunc(slices.Clone(p.Reports), func(r Report) bool {
		return slices.Contains(p.Foreign, r.Member)
	})
}

// hasQuorum reports whether the intact survivors can elect a leader in every group.
func (p *Plan) hasQuorum() bool {
	chosen := p.Chosen().record()
	intact := func(id ID) bool {
		r, ok := p.Report(id)
		isMarked := r.Fenced || r.Diverged || r.Stopped
		canStart := ok && !r.Corrupt && !isMarked
		return canStart && r.agreesWith(chosen)
	}
	for _, r := range p.history() {
		for _, g := range r.Groups {
			if (r.Member == p.Survivor || p.Chosen().group(g.ID).ID == 0) && !g.isQuorum(intact) {
				return false
			}
		}
	}
	return true
}
