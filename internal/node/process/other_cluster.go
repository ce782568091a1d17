package process

import (
	"slices"
	"time"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/base/wakeup"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/lifecycle/startup"
	"github.com/balsa-raft/balsa/internal/lifecycle/survey"
	"github.com/balsa-raft/balsa/raft"
)

// otherClusterInterval is how often a server without a leader asks the peers that reject it for their cluster.
const otherClusterInterval = time.Second

// watchForOtherCluster stops a server whose peers have continued in another cluster. Its clients would otherwise wait
// for a leader that never comes. The directory gets no mark, so the peers need no key.
func (p *Process) watchForOtherCluster() {
	rejects := func(m raft.Member) bool { return guarded{p}.IsRejectedBy(m.ID) }
	for wakeup.Wait(p.Ctx, otherClusterInterval) && p.Members.Err() == nil {
		s := p.Members.Status()
		if s.Leader != 0 || s.LastIndex == 0 || !slices.ContainsFunc(s.Configuration.Members, rejects) {
			continue
		}
		var addresses []string
		for _, m := range s.Configuration.Members {
			addresses = append(addresses, m.Address)
		}
		taken := p.survey(p.surveyed(datadir.Usable), addresses)
		own := p.surveyed(datadir.Usable) // it may have got a leader meanwhile
		if v := survey.JudgeLeaderless(own, taken); v.Peers == startup.OtherCluster {
			p.Members.Fail(condition.New(condition.Invalid, v.LeaderlessError(own, p.config.Dir), nil))
		}
	}
}
