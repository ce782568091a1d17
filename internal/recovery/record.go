package recovery

import (
	"cmp"
	"fmt"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/lifecycle/resume"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/internal/storage/wal"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs"
)

// ReadLog describes the log of a stopped server.
func ReadLog(fsys vfs.FS, state datadir.State) (resume.Report, error) {
	var r resume.Report
	var reportErr error
	contents, err := host.ReadDataDirAndLog(fsys, state.Dir, func(log *wal.Reader) {
		history, _ := datadir.ReadRevertEvidence(fsys, state.Dir, state.Identity) // without it, less can be proved
		r, reportErr = resume.NewReport(state.Identity, log, raft.Configuration{}, history)
	})
	if err := cmp.Or(err, reportErr); err != nil {
		return resume.Report{}, err
	}
	if len(contents.Groups) != 1 {
		return resume.Report{}, fmt.Errorf("%s does not have a server's log", state.Dir)
	}
	g := contents.Groups[0]
	if r.Last != (Position{Term: g.LastTerm(), Index: g.Log.Last}) {
		return resume.Report{}, fmt.Errorf("%s was installing a snapshot", state.Dir)
	}
	r.Configuration = raft.AppendConfiguration(nil, g.Configuration.Configuration)
	r.Lost = Position{Term: g.Log.Former.LastTerm, Index: g.Log.Former.LastIndex}
	return r, nil
}

// AddFingerprints reads those of an intact log of a single group. Without them, a plan may have to ask for --survivor.
func (r *Report) AddFingerprints(fsys vfs.FS) {
	state, err := datadir.Inspect(fsys, r.Dir)
	if err != nil || r.Corrupt || len(r.Groups) != 1 {
		return
	}
	read, err := ReadLog(fsys, state)
	if err == nil && read.Last == r.main().Last {
		r.Fingerprints = read.Fingerprints
	}
}

// record describes the directory by the group that lists the cluster's members.
func (r Report) record() lineage.Record {
	g := r.main()
	return lineage.Record{
		Cluster: uint64(r.Cluster), Member: raft.NodeID(r.Member), Incarnation: uint64(r.Incarnation),
		Log: lineage.Log{Group: raft.GroupID(g.ID), Last: g.Last, Fingerprints: r.Fingerprints},
	}.WithMembers(g.configuration())
}

func (g Group) configuration() (c raft.Configuration) {
	if g.Reconfigured {
		c.Change = 1 // a report does not say which change it was
	}
	suffrage := map[bool]raft.Suffrage{true: raft.Voter, false: raft.NonMember}
	for _, m := range g.Members {
		c.Members = append(c.Members, raft.Member{
			ID: raft.NodeID(m.ID), Incarnation: uint64(m.Incarnation),
			Suffrage: suffrage[m.Voter], Old: suffrage[m.OldVoter],
		})
	}
	return c
}

func (g Group) isQuorum(has func(ID) bool) bool {
	return lineage.IsQuorum(g.configuration(), func(m raft.Member) bool { return has(ID(m.ID)) })
}

// mayHaveCommitted reports whether some members may have committed entries without the others. Either half of a joint
// configuration can: the old one after a rollback, and the new one once the change is complete.
func (g Group) mayHaveCommitted(has func(ID) bool) bool {
	var before, after Group
	for _, m := range g.Members {
		before.Members = append(before.Members, Member{ID: m.ID, Voter: m.OldVoter})
		after.Members = append(after.Members, Member{ID: m.ID, Voter: m.Voter})
	}
	return after.isQuorum(has) || g.configuration().Joint() && before.isQuorum(has)
}

// agreesWith reports whether a record has no other data directory for r's member.
func (r Report) agreesWith(chosen lineage.Record) bool {
	return !r.record().Contradicts(chosen, raft.NodeID(r.Member))
}

// mayHaveForked reports whether a stopped member may have acknowledged writes that best lacks. After a revert, the
// order of two logs no longer rules that out.
func (r Report) mayHaveForked(best Report) bool {
	isOlderCopy := r.LostWrite == 0 && lineage.Compare(r.record(), best.record()).Is(lineage.Same, lineage.Behind)
	return r.Stopped && r.Member != best.Member && !isOlderCopy
}

func (p *Plan) fencesOldCluster() bool {
	return lineage.Compare(p.Chosen().record(), lineage.Record{Cluster: uint64(p.NewCluster)}).Is(lineage.Fenced)
}
