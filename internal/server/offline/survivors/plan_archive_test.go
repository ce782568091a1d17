package survivors

import (
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/archive"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/internal/recovery"
	"github.com/balsa-raft/balsa/raft"
)

// TestJudgeArchive: the survivor's log ends at term 2, index 10.
func TestJudgeArchive(t *testing.T) {
	type change = func(*archive.Comparison, *recovery.Report)
	endsAt := func(term raft.Term, index raft.Index, loss lineage.Loss) change {
		return func(c *archive.Comparison, _ *recovery.Report) { c.End.Term, c.End.Index, c.Loss = term, index, loss }
	}
	ahead, equal := endsAt(2, 11, lineage.LossCertain), endsAt(2, 10, lineage.LossNone)
	behind := endsAt(2, 8, lineage.LossNone)
	foreign := func(c *archive.Comparison, _ *recovery.Report) { c.IsOwn = false }
	recovered := func(c *archive.Comparison, _ *recovery.Report) { c.Cluster = lineage.RecoveredID(1, 0) }
	reverted := func(c *archive.Comparison, _ *recovery.Report) { c.HasOtherBranch = true }
	sameElection := func(c *archive.Comparison, _ *recovery.Report) { c.SameElection = true }
	otherElection := func(c *archive.Comparison, _ *recovery.Report) { c.OtherElection = true }
	stopped := func(_ *archive.Comparison, r *recovery.Report) { r.Stopped = true }
	corrupt := func(_ *archive.Comparison, r *recovery.Report) { r.Store.Unreadable = []string{"a key"} }
	for name, test := range map[string]struct {
		changes []change
		isNamed bool
		want    archiveVerdict
	}{
		"behind":                       {[]change{behind}, false, archiveHasNothingNew},
		"equal":                        {[]change{equal}, false, archiveHasNothingNew},
		"ahead":                        {[]change{ahead}, false, archiveIsNewer},
		"shorter, in a later term":     {[]change{endsAt(3, 9, lineage.LossPossible)}, false, archiveIsNewer},
		"longer, in an earlier term":   {[]change{endsAt(1, 12, lineage.LossCertain)}, false, archiveDiffers},
		"of another cluster":           {[]change{ahead, foreign}, false, archiveIsForeign},
		"of a successor":               {[]change{ahead, foreign, recovered}, false, archiveIsOfSuccessor},
		"after a revert":               {[]change{ahead, reverted}, false, archiveDiffers},
		"after a revert, with a proof": {[]change{ahead, reverted, sameElection}, false, archiveIsNewer},
		"ahead, on another branch":     {[]change{ahead, otherElection}, false, archiveDiffers},
		"behind, on another branch":    {[]change{behind, otherElection}, false, archiveDiffers},
		"a stopped survivor":           {[]change{ahead, stopped}, false, archiveDiffers},
		"a named survivor":             {[]change{ahead}, true, archiveDiffers},
		"a named one, with a proof":    {[]change{ahead, sameElection}, true, archiveIsNewer},
		"equal to a corrupt survivor":  {[]change{equal, corrupt}, false, archiveIsNewer},
		"behind a corrupt survivor":    {[]change{behind, corrupt}, false, archiveDiffers},
	} {
		c := archive.Comparison{Cluster: 1, IsOwn: true}
		survivor := recovery.Report{Cluster: 1, Store: &recovery.Store{}}
		survivor.Groups = []recovery.Group{{Last: recovery.Position{Term: 2, Index: 10}}}
		for _, apply := range test.changes {
			apply(&c, &survivor)
		}
		got := judgeArchive(c, survivor, test.isNamed)
		if got != test.want {
			t.Errorf("%s: got the verdict %d, want %d", name, got, test.want)
		}
		if got == archiveIsForeign { // there is no plan, and so no advice
			continue
		}
		advice := archiveAdvice(got, c, survivor, got == archiveIsNewer).String()
		isUndecided := got == archiveDiffers || got == archiveIsOfSuccessor
		offersChoice := strings.Contains(advice, "--from-archive")
		if strings.Contains(advice, "backup restore") || offersChoice != isUndecided {
			t.Errorf("%s: the advice is %q", name, advice)
		}
	}
}
