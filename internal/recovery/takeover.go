package recovery

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/raft"
)

// A takeover is a recovery in which the other survivors stay members (ADR 43).

// keepSite makes voters of the survivors that the chosen log lists. Any other was removed, or has no known address.
func (p *Plan) keepSite() error {
	if p.Chosen().Store == nil {
		return errors.New("--keep-site is only for the data directories of servers: make the plan without it")
	}
	for _, r := range p.Reports {
		if r.Member == p.Survivor || p.Chosen().member(r.Member).Address != "" {
			p.Voters = append(p.Voters, r.Member)
		}
	}
	return nil
}

// IsTakeover reports whether the plan was made with Options.KeepSite.
func (p *Plan) IsTakeover() bool { return len(p.Voters) > 0 }

// IsRehearsal reports whether the plan was made with Options.Rehearse.
func (p *Plan) IsRehearsal() bool { return lineage.IsRehearsal(uint64(p.NewCluster)) }

// Rejoins reports whether a survivor stays a member, and gets its state from the chosen one.
func (p *Plan) Rejoins(id ID) bool { return id != p.Survivor && slices.Contains(p.Voters, id) }

// Configuration returns the first configuration of the new cluster, with the chosen survivor at the given address. Its
// leader promotes each other member once that has caught up.
func (p *Plan) Configuration(address string) (c raft.Configuration) {
	for _, r := range p.Reports {
		m := raft.Member{ID: raft.NodeID(r.Member), Address: address, Suffrage: raft.Voter, Target: raft.Voter}
		if p.Rejoins(r.Member) {
			m.Address, m.Suffrage = p.Chosen().member(r.Member).Address, raft.Learner
			c.Apart = true // or one that never starts would block the promotion of the others
		} else if r.Member != p.Survivor {
			continue
		}
		c.Members = append(c.Members, m)
	}
	return c
}

// VoterNames lists the voters after a takeover.
func (p *Plan) VoterNames() string {
	var names []string
	for _, id := range p.Voters {
		names = append(names, p.label(id))
	}
	slices.Sort(names)
	return strings.Join(names, ", ")
}

// takeoverRisks describes what the lost members may have done, or still do, if they are a quorum.
func (p *Plan) takeoverRisks() []string {
	if !p.IsTakeover() {
		return nil
	}
	return []string{
		fmt.Sprintf("That includes acknowledged writes: the quorum did not wait for these survivors. The last "+
			"revision that is kept is %d.", p.KeptRevision()),
		"If the lost members are only cut off, they accept writes until they reach the new cluster. Those are lost " +
			"too: stop these members, or keep clients away from them.",
	}
}
