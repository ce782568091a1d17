package recovery

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/raft"
)

// report describes a member of the voters n1 to n3 and the learner n4.
func report(id ID, term raft.Term, index raft.Index, changes ...func(*Report)) Report {
	g := Group{ID: 1, Last: Position{Term: term, Index: index}}
	for i := ID(1); i <= 4; i++ {
		g.Members = append(g.Members, Member{ID: i, Incarnation: i, Name: fmt.Sprint("n", i), Voter: i < 4})
	}
	r := Report{Cluster: 7, Member: id, Groups: []Group{g}, Store: &Store{Revision: int64(index)}}
	for _, change := range changes {
		change(&r)
	}
	r.Incarnation = g.Members[id-1].Incarnation
	return r
}

func wiped(ids ...int) func(*Report) {
	return func(r *Report) {
		for _, id := range ids {
			r.Groups[0].Members[id-1].Incarnation += 100
		}
	}
}

func TestNewPlan(t *testing.T) {
	corrupt := func(r *Report) { r.Corrupt, r.Store.Unreadable = true, []string{"a hole"} }
	host := func(lasts ...raft.Index) func(*Report) {
		return func(r *Report) {
			g := r.Groups[0]
			r.Groups = nil
			for i, last := range lasts {
				end := Position{Term: 1, Index: last}
				r.Groups = append(r.Groups, Group{ID: 1<<48 + ID(i), Last: end, Members: g.Members})
			}
			g.ID = ^ID(0)
			r.Groups = append(r.Groups, g)
		}
	}
	n1 := report(1, 2, 8)
	for name, c := range map[string]struct {
		other                Report
		dead, survivor, want string
	}{
		"learner is ahead":   {report(4, 2, 9), "n2 3", "", "data of n4"},
		"term before index":  {report(4, 1, 99), "n2 n3", "", "is at least 1099"},
		"override":           {report(4, 2, 9), "n2 n3", "n1", "newer entries of n4"},
		"forgotten learner":  {report(2, 2, 8), "n3", "", "add --dead n4"},
		"reported and dead":  {report(4, 2, 8), "n2 n3 n4", "", "also declared dead"},
		"unknown member":     {report(4, 2, 8), "n5", "", "not a member"},
		"quorum":             {report(2, 2, 8), "n3 n4", "", "are a quorum"},
		"duplicate":          {n1, "", "", "two reports"},
		"second bootstrap":   {report(2, 5, 99, wiped(2, 3)), "n3 n4", "", "only n2 has"},
		"mutual suspicion":   {report(2, 5, 99, wiped(1, 2)), "n3 n4", "", "--survivor"},
		"replaced in place":  {report(2, 5, 99, wiped(2)), "n3 n4", "", "--survivor"},
		"newest is corrupt":  {report(2, 2, 9, corrupt), "n3 n4", "", "--survivor"},
		"corrupt is chosen":  {report(2, 2, 9, corrupt), "n3 n4", "n2", "a hole"},
		"intact wins a tie":  {report(2, 2, 8, corrupt), "n3 n4", "", "data of n1"},
		"newest is diverged": {report(2, 2, 9, func(r *Report) { r.Diverged = true }), "", "", "--survivor"},
		"lost write":         {report(2, 1, 9, func(r *Report) { r.Stopped = true }), "", "", "--survivor"},
		"other cluster":      {report(2, 2, 8, func(r *Report) { r.Cluster++ }), "", "", "to cluster 8"},
	} {
		o := Options{Dead: strings.Fields(c.dead), Survivor: c.survivor, Bump: 1000}
		p, err := NewPlan([]Report{c.other, n1}, o)
		if got := describe(p, err); !strings.Contains(got, c.want) {
			t.Errorf("%s: no %q in\n%s", name, c.want, got)
		}
	}
	p, err := NewPlan([]Report{report(1, 1, 1, host(5, 5, 9)), report(4, 1, 1, host(6, 6, 8))},
		Options{Dead: []string{"2", "3"}})
	if got := describe(p, err); !strings.Contains(got, "Group 2: The newer entries of n1") {
		t.Errorf("hosts:\n%s", got)
	}
}

// TestDeadNamesake: the plan asks for --dead n1, which must not mean the survivor.
func TestDeadNamesake(t *testing.T) {
	survivor := report(1, 2, 8, func(r *Report) { r.Groups[0].Members[1].Name = "n1" })
	p, err := NewPlan([]Report{survivor}, Options{Dead: []string{"n1", "n3", "n4"}})
	if err != nil || p.Dead[0] != 2 {
		t.Errorf("got %s", describe(p, err))
	}
}

func TestCorruptSurvivors(t *testing.T) {
	corrupt := func(id ID, last raft.Index, keys int64, lost ...string) Report {
		return report(id, 2, last, func(r *Report) { r.Corrupt, r.Store.Keys, r.Store.Unreadable = true, keys, lost })
	}
	const older = "n2 may have the lost data, but lacks later writes"
	for name, c := range map[string]struct {
		other Report
		want  string
	}{
		"same losses":           {corrupt(2, 8, 10, "users"), "data of n1"},
		"newer, same losses":    {corrupt(2, 9, 99, "users"), "data of n2"},
		"newer and readable":    {corrupt(2, 9, 1), "data of n2"},
		"older and readable":    {corrupt(2, 7, 1), older},
		"older, with more keys": {corrupt(2, 7, 99, "users"), older},
		"more keys":             {corrupt(2, 8, 99, "users"), "have lost different data"},
		"another loss":          {corrupt(2, 8, 9, "a key"), "have lost different data"},
		"more kinds of losses":  {corrupt(2, 8, 9, "a key", "a range"), "\n    a key\n    a range"},
	} {
		p, err := NewPlan([]Report{corrupt(1, 8, 10, "users"), c.other}, Options{Dead: []string{"3", "4"}})
		if got := describe(p, err); !strings.Contains(got, c.want) {
			t.Errorf("%s: no %q in\n%s", name, c.want, got)
		}
	}
}

func samplePlan(t testing.TB) *Plan {
	p, err := NewPlan([]Report{report(1, 2, 8)}, Options{Dead: []string{"2", "3", "4"}})
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func TestStalePlan(t *testing.T) {
	p := samplePlan(t)
	for i, now := range []Report{
		report(1, 2, 8), report(1, 2, 9), report(1, 3, 8), report(2, 2, 8), report(1, 2, 8, wiped(1)),
		report(1, 2, 8, func(r *Report) { r.Cluster++ }),
		report(1, 2, 8, func(r *Report) { r.Store.Unreadable = []string{"a hole"} }),
	} {
		if err := p.Check(now); errors.Is(err, ErrStale) != (i > 0) {
			t.Errorf("case %d: %v", i, err)
		}
	}
}

func TestDecode(t *testing.T) {
	b := File{Plan: samplePlan(t)}.Encode()
	crlf := bytes.ReplaceAll(b, []byte("\n"), []byte("\r\n"))
	edited := bytes.Replace(b, []byte(`"index": 8`), []byte(`"index": 9`), 1)
	for i, content := range [][]byte{b, crlf, edited, b[:100], []byte("{}")} {
		if _, err := Decode(content); (err == nil) != (i < 2) {
			t.Errorf("case %d: %v", i, err)
		}
	}
}

func FuzzDecode(f *testing.F) {
	p := samplePlan(f)
	f.Add(File{Plan: p}.Encode())
	f.Fuzz(func(_ *testing.T, b []byte) {
		if file, _ := Decode(b); file.Plan != nil { // also with a wrong checksum
			_, _ = file.Plan.Describe(), file.Plan.Check(p.Chosen())
			NewPlan(file.Plan.Reports, Options{Dead: []string{"2", "3", "4"}})
		}
	})
}

func describe(p *Plan, err error) string {
	if err != nil {
		return err.Error()
	}
	return p.Describe()
}
