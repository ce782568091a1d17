package process

import (
	"slices"
	"time"

	"github.com/balsa-raft/balsa/internal/base/wakeup"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/lifecycle/startup"
	"github.com/balsa-raft/balsa/internal/lifecycle/survey"
	"github.com/balsa-raft/balsa/internal/network/transport"
	"github.com/balsa-raft/balsa/raft"
)

// surveyed returns what this member knows without its peers.
func (p *Process) surveyed(dir datadir.Kind) survey.Own {
	own := survey.Own{Dir: dir, Record: guarded{p}.State().Record, List: p.config.List, Process: p.nonce}
	own.Previous = p.Host.PreviousIDs()
	return own
}

func (p *Process) survey(own survey.Own, addresses []string) survey.Survey {
	config := survey.Config{Transport: p.Transport, RTT: p.config.RTT, Patience: survey.Long}
	if own.Dir == datadir.Usable { // a rival has no key that this cluster knows
		config.Transport = p.config.Config
	}
	return survey.Take(p.Ctx, config, own, slices.DeleteFunc(addresses, transport.AnyPort))
}

func initialMembers(members []raft.Member) (initial []survey.Initial) {
	for _, m := range members {
		initial = append(initial, survey.Initial{
			ID: m.ID, Addresses: []string{m.Address}, IsLearner: m.Suffrage != raft.Voter,
		})
	}
	return initial
}

const (
	// The pause between two searches for a rival doubles: a list may name a host that is gone for years.
	rivalPauseMin, rivalPauseMax = 250 * time.Millisecond, 30 * time.Second
	// rivalTime is how long after its start a member that requires keys believes a server without one.
	rivalTime = time.Hour
)

// watchForRivals stops this member if it has to yield to another cluster with the same member list.
func (p *Process) watchForRivals() {
	start := time.Now()
	for pause := rivalPauseMin; p.Members.Err() == nil; pause = min(2*pause, rivalPauseMax) {
		own := p.surveyed(datadir.Usable)
		if !own.MayHaveRival() || time.Since(start) > rivalTime && p.keys != nil && p.keys.IsRequired() {
			return
		}
		if own.Membership.Index > 0 || len(own.Membership.Members) > 0 { // a joiner knows no member yet
			if v := survey.Judge(own, p.survey(own, own.RivalAddresses())); v.Peers == startup.OtherCluster {
				p.recordOrWarn(func(f *datadir.Facts) { f.Yielded = v.Yielded(own) })
				p.Members.Fail(own.CheckYielded(v.Yielded(own), p.config.Dir))
				return
			}
		}
		if !wakeup.Sleep(p.Ctx, pause) {
			return
		}
	}
}

// checkYielded fails for a member that has yielded under its current list, and forgets any earlier list.
func (p *Process) checkYielded() error {
	// Those that Open has read would be empty if the host has repaired the identity since. Start reports an error.
	facts, _ := datadir.ReadFacts(p.stage, p.config.Dir)
	if err := p.config.List.CheckYielded(facts.Yielded, p.config.Dir); err != nil || facts.Yielded.List == 0 {
		return err
	}
	return datadir.UpdateFacts(p.stage, p.config.Dir, func(f *datadir.Facts) { f.Yielded = datadir.Yielded{} })
}
