package rollback

import (
	"slices"
	"testing"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/dev/testkit/memdisk"
	"github.com/balsa-raft/balsa/internal/recovery"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

func storeAfter(t *testing.T, commands ...kv.Command) *kv.Store {
	t.Helper()
	s := memdisk.NewStore()
	for i, c := range commands {
		var response kv.Response
		entry := balsa.NewEntry(balsa.Index(i+1), 1, c, func(r kv.Response) { response = r })
		err := s.Apply(slices.Values([]balsa.Entry[kv.Command, kv.Response]{entry}))
		if err != nil || response.Err != nil {
			t.Fatal(err, response.Err)
		}
	}
	return s
}

func grant(id int64) kv.Command {
	return kv.Command{LeaseGrant: &kv.LeaseGrantRequest{ID: id, TTL: 60}}
}

func put(key string, lease int64) kv.Command {
	return kv.Command{Put: &kv.PutRequest{Key: []byte(key), Lease: lease}}
}

func newHistory(endsLeases bool) kv.Command {
	return kv.Command{NewHistory: &kv.NewHistoryRequest{Cluster: 8, EndLeases: endsLeases}}
}

// TestWhichDirectoryHasEveryWrite: only such a directory shows that a file loses no lock.
func TestWhichDirectoryHasEveryWrite(t *testing.T) {
	for name, edit := range map[string]func(*recovery.Report){
		"":                func(*recovery.Report) {},
		"a copy":          func(r *recovery.Report) { r.Store.MayBeCopy = true },
		"corrupt":         func(r *recovery.Report) { r.Store.Unreadable = []string{"a key"} },
		"no store":        func(r *recovery.Report) { r.Store = nil },
		"no group":        func(r *recovery.Report) { r.Groups = nil },
		"two groups":      func(r *recovery.Report) { r.Groups = append(r.Groups, r.Groups[0]) },
		"no members":      func(r *recovery.Report) { r.Groups[0].Members = nil },
		"another voter":   func(r *recovery.Report) { r.Groups[0].Members[1].Voter = true },
		"no voter":        func(r *recovery.Report) { r.Groups[0].Members[0].Voter = false },
		"a learner's":     func(r *recovery.Report) { r.Member = 2 },
		"a removed one's": func(r *recovery.Report) { r.Member = 3 },
	} {
		r := recovery.Report{
			Member: 1, Store: &recovery.Store{},
			Groups: []recovery.Group{{Members: []recovery.Member{{ID: 1, Voter: true}, {ID: 2}}}},
		}
		if edit(&r); hasEveryWrite(r) != (name == "") {
			t.Errorf("%q: got %t", name, name != "")
		}
	}
}

func TestWhichFileHasTheSameLeases(t *testing.T) {
	file := []kv.Command{grant(1), grant(2), put("lock", 2), newHistory(false)}
	for name, test := range map[string]struct {
		member []kv.Command
		want   bool
	}{
		"the same":        {file, true},
		"a newer lease":   {append(file[:4:4], grant(3)), true},
		"a newer write":   {append(file[:4:4], put("other", 0)), false},
		"an older member": {file[:3], false},
		"a revoked lease": {file[1:], false},
		"another key":     {[]kv.Command{grant(1), grant(2), put("other", 2), newHistory(false)}, false},
		"another holder":  {[]kv.Command{grant(1), grant(2), put("lock", 1), newHistory(false)}, false},
		"ended leases":    {append(file[:3:3], newHistory(true)), false},
	} {
		if hasSameLeases(storeAfter(t, file...), storeAfter(t, test.member...)) != test.want {
			t.Errorf("%s: got %t", name, !test.want)
		}
	}
}
