package recovery

import (
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/raft"
)

func takeoverPlan(t *testing.T, o Options) *Plan {
	p, err := NewPlan(site("123", ""), o)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func TestServingCluster(t *testing.T) {
	p := takeoverPlan(t, takeover)
	old, rival := p.Chosen().Cluster, p.NewCluster+1
	peer := func(cluster ID, member raft.NodeID, hasLeader bool) Peer {
		identity := lineage.Lookup{Cluster: uint64(cluster), Member: member, Incarnation: uint64(member), Version: 1}
		return Peer{identity, hasLeader}
	}
	wiped := func(p Peer) Peer {
		p.Incarnation += 100
		return p
	}
	waiting := peer(p.NewCluster, 4, false)
	waiting.Version = 0
	for name, test := range map[string]struct {
		peers []Peer
		want  ID
	}{
		"nobody":                   {nil, 0},
		"a minority":               {[]Peer{peer(old, 1, false), peer(old, 4, false), peer(old, 6, false)}, 0},
		"one voter, twice":         {[]Peer{peer(old, 1, false), peer(old, 1, false)}, 0},
		"a quorum":                 {[]Peer{peer(old, 1, false), peer(old, 3, false)}, old},
		"a member with a leader":   {[]Peer{peer(old, 4, true)}, old},
		"a second bootstrap":       {[]Peer{wiped(peer(old, 1, true)), wiped(peer(old, 2, true))}, 0},
		"an unrelated cluster":     {[]Peer{peer(8, 1, true), peer(8, 2, true)}, 0},
		"another recovery":         {[]Peer{peer(rival, 4, false)}, rival},
		"a copy of this directory": {[]Peer{peer(p.NewCluster, 4, false)}, p.NewCluster},
		"a survivor on 0.6.0":      {[]Peer{waiting}, 0},
	} {
		if got := p.ServingCluster(test.peers); got != test.want {
			t.Errorf("%s: got %v, want %v", name, got, test.want)
		}
	}
}

func TestPlanWithArchive(t *testing.T) {
	earlier := ID(lineage.RecoveredID(7, 99))
	for _, writer := range []ID{7, earlier} {
		p := takeoverPlan(t, takeover)
		p.TakeArchive(Archive{Cluster: writer, Last: Position{Term: 1, Index: 20}, Revision: 16}, takeover.Bump)
		encoded := File{Plan: p}.Encode()
		p, err := DecodePlan(encoded)
		if err != nil || !strings.Contains(string(encoded), `"balsa_recovery": 3`) {
			t.Fatalf("%v:\n%s", err, encoded)
		}
		for _, want := range []string{"data of the archive", "after index 20", "is at least 1016", "be renewed"} {
			if !strings.Contains(p.Describe(), want) {
				t.Errorf("no %q in\n%s", want, p.Describe())
			}
		}
		for _, replaced := range []ID{7, writer} {
			if !(lineage.Record{Cluster: uint64(replaced)}).YieldsTo(lineage.Record{Cluster: uint64(p.NewCluster)}) {
				t.Errorf("cluster %v does not fence cluster %v", p.NewCluster, replaced)
			}
		}
	}
}

// TestPlanOverAnEarlierOne: a recovery of a rehearsal would not fence production, and would ignore its archive.
func TestPlanOverAnEarlierOne(t *testing.T) {
	report := func(member ID, cluster uint64, last raft.Index, isPending bool) Report {
		members := []Member{{ID: 1, Voter: true}, {ID: 2}}
		return Report{
			Dir: "/data", Member: member, Cluster: ID(cluster), Pending: isPending,
			Groups: []Group{{Last: Position{Term: 1, Index: last}, Members: members}},
		}
	}
	rehearsal, recovered := lineage.Rehearsal(1), lineage.RecoveredID(7, 1)
	for name, test := range map[string]struct {
		reports          []Report
		force, mustAbort bool
	}{
		"a rehearsal":        {[]Report{report(1, rehearsal, 5, false), report(2, rehearsal, 5, false)}, true, true},
		"before the start":   {[]Report{report(1, recovered, 1, true), report(2, recovered, 0, true)}, false, true},
		"without the chosen": {[]Report{report(2, recovered, 0, true)}, false, true},
		"forced":             {[]Report{report(1, recovered, 1, true), report(2, recovered, 0, true)}, true, false},
		"after the start":    {[]Report{report(1, recovered, 5, false), report(2, recovered, 0, true)}, false, false},
	} {
		_, err := NewPlan(test.reports, Options{Force: test.force})
		if mustAbort := err != nil && strings.Contains(err.Error(), "recover abort"); mustAbort != test.mustAbort {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// TestChecksumOmitsNewFields: 0.6.0 skips them, and would take the file for corrupt.
func TestChecksumOmitsNewFields(t *testing.T) {
	plain, marked := File{Report: &Report{Member: 1}}, File{Report: &Report{Member: 1, Replica: true, Pending: true}}
	if plain.checksum() != marked.checksum() {
		t.Error("the checksums differ")
	}
}

func TestRehearsalFencesNobody(t *testing.T) {
	o := takeover
	o.Rehearse = true
	p, err := DecodePlan(File{Plan: takeoverPlan(t, o)}.Encode())
	if err != nil || !p.IsRehearsal() || p.fencesOldCluster() || !lineage.IsDrill(uint64(p.NewCluster)) {
		t.Errorf("got %+v, %v", p, err)
	}
	o.KeepSite = false
	if got := describe(NewPlan(site("123", ""), o)); !strings.Contains(got, "add --keep-site") {
		t.Errorf("without --keep-site: %s", got)
	}
}
