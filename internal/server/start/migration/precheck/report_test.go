package precheck

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// healthy returns a cluster with 1 GiB of data, whose leader is n1.
func healthy(voters uint64) (s Cluster) {
	for i := range voters {
		s.Members = append(s.Members, Member{Name: fmt.Sprint("n", i+1), Status: &pb.StatusResponse{
			Header: &pb.ResponseHeader{MemberId: i + 1}, Leader: 1, Version: "3.7.3", DbSizeInUse: 1 << 30,
		}})
	}
	return s
}

func TestFindings(t *testing.T) {
	type state = *Cluster
	for want, change := range map[string]func(state){
		"":                  func(s state) { s.Members[1].Lag = lagMax },
		"block lag":         func(s state) { s.Members[1].Lag = lagMax + 1 },
		"block balsa":       func(s state) { s.Members[1].Balsa = true },
		"block unreachable": func(s state) { s.Members[1].Status = nil },
		"block unstarted":   func(s state) { s.Members[1] = Member{Unstarted: true} },
		"block version":     func(s state) { s.Members[1].Status.Version = "3.8.0" },
		"block leader":      func(s state) { s.Members[0].Status.Leader = 0 },
		"block corrupt":     func(s state) { s.Members[1].Status.Errors = []string{"memberID:2 alarm:CORRUPT"} },
		"block downgrade":   func(s state) { s.Members[1].Status.DowngradeInfo = &pb.DowngradeInfo{Enabled: true} },
		"block access":      func(s state) { s.Err = errors.New("permission denied") },
		"block nospace":     func(s state) { s.Members[1].Status.Errors = []string{"memberID:2 alarm:NOSPACE"} },
		"note version":      func(s state) { s.Members[1].Status.Version = "3.4.37" },
		"note auth":         func(s state) { s.Auth = true },
		"note leases":       func(s state) { s.Leases = 1 },
		"block v2":          func(s state) { s.V2Keys = true },

		"block password, note auth": func(s state) { s.Auth, s.HasEmptyPassword = true, true },
		"note learner, note even":   func(s state) { s.Members[1].Learner = true },
	} {
		s := healthy(3)
		change(&s)
		r := assess(s)
		var got []string
		for _, f := range r.Blockers {
			got = append(got, "block "+f.Check)
		}
		for _, f := range r.Notes {
			got = append(got, "note "+f.Check)
		}
		if strings.Join(got, ", ") != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestPlan(t *testing.T) {
	for voters, want := range map[uint64]string{
		1: "n1!", 2: "n2! n1", 3: "n2 n3! n1", 4: "n2 n3! n4 n1", 5: "n2 n3 n4! n5 n1",
	} {
		r := assess(healthy(voters))
		var got []string
		for _, s := range r.Order {
			if s.Deciding {
				s.Name += "!"
			}
			got = append(got, s.Name)
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%d voters: got the order %q, want %q", voters, got, want)
		}
		// The conversion takes 35 s, and the copy 11 s.
		if want := map[uint64]int64{1: 36, 2: 47, 3: 12, 4: 12, 5: 12}[voters]; r.PauseSeconds != want {
			t.Errorf("%d voters: the pause is %d s, want %d s", voters, r.PauseSeconds, want)
		}
	}
}

func TestCheckLogFile(t *testing.T) {
	dir := t.TempDir()
	for _, c := range []struct {
		name                   string
		createsParent, isValid bool
	}{{"/log", false, true}, {"", true, false}, {"/new/log", false, false}, {"/new/log", true, true}} {
		if err := checkLogFile(dir+c.name, c.createsParent); (err == nil) != c.isValid {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
