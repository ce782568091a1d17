package recovery

import (
	"fmt"
	"strings"
	"testing"
)

// site returns the reports of n4 to n6, of which n5 is ahead. Each digit of voters and oldVoters is a member.
func site(voters, oldVoters string) (reports []Report) {
	for id := ID(4); id <= 6; id++ {
		g := Group{ID: 1, Last: Position{Term: 1, Index: 8}, Reconfigured: true}
		for i := ID(1); i <= 6; i++ {
			g.Members = append(g.Members, Member{
				ID: i, Incarnation: i, Name: fmt.Sprint("n", i), Address: fmt.Sprint("host:", i),
				Voter: strings.Contains(voters, i.String()), OldVoter: strings.Contains(oldVoters, i.String()),
			})
		}
		r := Report{Cluster: 7, Member: id, Incarnation: id, Groups: []Group{g}, Store: &Store{Revision: 5}}
		reports = append(reports, r)
	}
	reports[1].Groups[0].Last.Index++
	return reports
}

var takeover = Options{Dead: []string{"n1", "n2", "n3"}, KeepSite: true, Bump: 1000}

func TestTakeoverInEachConfiguration(t *testing.T) {
	for _, c := range [][2]string{{"123", ""}, {"456", "123"}, {"123", "456"}} {
		p, err := NewPlan(site(c[0], c[1]), takeover)
		for _, want := range []string{"voters will be n4, n5, n6", "after index 9 are lost", "kept is 5"} {
			if got := describe(p, err); !strings.Contains(got, want) {
				t.Fatalf("%q: no %q in\n%s", c, want, got)
			}
		}
		if got := p.Configuration("host:5"); got.String() != "(5) learners 4 6, to be (4 5 6)" || !got.Apart {
			t.Errorf("%q: the configuration is %v", c, got)
		}
	}
	if got := describe(NewPlan(site("456", ""), takeover)); !strings.Contains(got, "start them normally") {
		t.Errorf("after a complete switchover: %s", got)
	}
}

func TestTakeoverFencesARemovedMember(t *testing.T) {
	reports := site("123", "")
	reports[1].Groups[0].Members = reports[1].Groups[0].Members[:5]
	if got := describe(NewPlan(reports, takeover)); !strings.Contains(got, "voters will be n4, n5.") {
		t.Error(got)
	}
}

func TestTakeoverNeedsServers(t *testing.T) {
	reports := site("123", "")
	reports[1].Store = nil
	if got := describe(NewPlan(reports, takeover)); !strings.Contains(got, "make the plan without it") {
		t.Error(got)
	}
}

func TestOnlyATakeoverHasVersion2(t *testing.T) {
	for keepSite, want := range map[bool]int{false: 1, true: 2} {
		p, err := NewPlan(site("123", ""), Options{Dead: takeover.Dead, KeepSite: keepSite})
		if err != nil {
			t.Fatal(err)
		}
		if f, err := Decode(File{Plan: p}.Encode()); err != nil || f.Version != want || f.Plan.Rejoins(4) != keepSite {
			t.Errorf("got %+v and %v, want version %d", f, err, want)
		}
	}
}
