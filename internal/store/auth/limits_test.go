package auth

import (
	"fmt"
	"runtime"
	"strings"
	"testing"
)

// TestStateIsBounded: a full state rejects changes that grow it, and accepts those that shrink it.
func TestStateIsBounded(t *testing.T) {
	s := mustChange(t, New(), Change{Op: RoleAdd, Role: "r"},
		Change{Op: RoleAdd, Role: strings.Repeat("s", nameBytesMax)})
	big := strings.Repeat("k", 1<<20)
	for i := range stateBytesMax >> 20 {
		c := grant("r", fmt.Sprint(i, big), "", Read)
		next, err := s.Change(&c)
		if (err == ErrFull) != (i == stateBytesMax>>20-1) {
			t.Fatalf("permission %d with %d bytes: %v", i, s.bytes, err)
		}
		if err == nil {
			s = next
		}
	}
	mustChange(t, s, Change{Op: RoleRevokePermission, Role: "r", Permission: Permission{Key: "0" + big}},
		Change{Op: RoleAdd, Role: "t"})
}

// liveGrowth returns the bytes that stay allocated after f.
func liveGrowth(f func()) int64 {
	var before, after runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&before)
	f()
	runtime.GC()
	runtime.ReadMemStats(&after)
	return int64(after.HeapAlloc) - int64(before.HeapAlloc)
}

func mustRestore(t testing.TB, users []User, roles []Role) *State {
	t.Helper()
	s, err := Restore(Parts{Revision: 1, Enabled: true, Users: users, Roles: roles})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func roleOfKeys(name string, keys int) Role {
	r := Role{Name: name}
	for i := range keys {
		r.Permissions = append(r.Permissions, Permission{fmt.Sprintf("/keys/%010d", i), "", ReadWrite})
	}
	return r
}

func usersWithRoles(n int, roles ...string) (users []User) {
	for i := range n {
		users = append(users, User{Name: fmt.Sprint("user", i), Hash: make([]byte, 60), Roles: roles})
	}
	return users
}

// TestUsersShareTheirRoles: the checks of many users take bounded memory, with few roles and with many.
func TestUsersShareTheirRoles(t *testing.T) {
	for roles, limit := range map[string]int64{"a z": 1 << 20, "a b c d e f g h i j z": mergedBytesMax + 1<<20} {
		users := usersWithRoles(500, strings.Fields(roles)...)
		s := mustRestore(t, users, []Role{roleOfKeys("z", 3000)})
		growth := liveGrowth(func() {
			for _, u := range users {
				c := Caller{u.Name, 1}
				if s.MayRead(c, []byte("/keys/0000000007"), nil) != nil || s.MayWrite(c, []byte("x"), nil) == nil {
					t.Fatalf("%s has the wrong rights", u.Name)
				}
			}
		})
		if growth > limit {
			t.Errorf("with roles %s, the checks keep %d bytes", roles, growth)
		}
		runtime.KeepAlive(s)
	}
}

// TestCostlyChecksAreCached: a range that two roles cover alternately is searched once.
func TestCostlyChecksAreCached(t *testing.T) {
	roles := []Role{{Name: "even"}, {Name: "odd"}}
	for i := range 100 {
		r := &roles[i%2]
		r.Permissions = append(r.Permissions, Permission{fmt.Sprint(100 + i), fmt.Sprint(101 + i), Read})
	}
	s := mustRestore(t, usersWithRoles(1, "even", "odd"), roles)
	for range 2 {
		c := Caller{"user0", 1}
		if s.MayRead(c, []byte("101"), []byte("200")) != nil || s.MayRead(c, []byte("101"), []byte("201")) == nil {
			t.Error("wrong rights")
		}
		if s.merged.get(s.users.get(c.User)) == nil {
			t.Error("the roles were not merged")
		}
	}
}

// TestMemoryBytes: the estimate is within a third of the heap, whatever the state consists of.
func TestMemoryBytes(t *testing.T) {
	const n = 10_000
	for what, build := range map[string]func() *State{
		"users":       func() *State { return mustRestore(t, usersWithRoles(n), nil) },
		"held roles":  func() *State { return mustRestore(t, usersWithRoles(n, "a", "b", "c", "d"), nil) },
		"permissions": func() *State { return mustRestore(t, nil, []Role{roleOfKeys("r", n)}) },
		"roles": func() *State {
			var roles []Role
			for i := range n {
				roles = append(roles, roleOfKeys(fmt.Sprint("role", i), 1))
			}
			return mustRestore(t, nil, roles)
		},
	} {
		var s *State
		live := liveGrowth(func() {
			s = build()
			for r := range s.roles.all() {
				r.merged()
			}
		})
		t.Logf("%s: %d bytes each, estimated as %d", what, live/n, s.MemoryBytes()/n)
		if estimate := s.MemoryBytes(); estimate < live*2/3 || estimate > live*4/3 {
			t.Errorf("%s take %d bytes, and are estimated as %d", what, live, estimate)
		}
	}
}

// TestChangesCopyLittle: beside 30,000 users, a change allocates a few paths of the tables.
func TestChangesCopyLittle(t *testing.T) {
	s := mustRestore(t, usersWithRoles(30_000, "shared"), []Role{{Name: "shared"}})
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	const rounds = 100
	for i := range rounds {
		name := fmt.Sprint("user", i*300, "x")
		for _, c := range []Change{
			{Op: UserAdd, User: name}, {Op: RoleAdd, Role: name}, {Op: UserGrantRole, User: name, Role: name},
			grant("shared", "k", "", Read), {Op: RoleDelete, Role: name}, {Op: UserDelete, User: name},
		} {
			next := mustChange(t, s, c)
			if users, roles := next.Changed(s); len(users) > 1 || len(roles) > 1 || len(users)+len(roles) == 0 {
				t.Fatalf("%+v has changed %q and %q", c, users, roles)
			}
			s = next
		}
	}
	runtime.ReadMemStats(&after)
	if bytes := (after.TotalAlloc - before.TotalAlloc) / rounds; bytes > 32<<10 {
		t.Errorf("six changes allocate %d bytes", bytes)
	}
}

// large has 5,000 users and 5,000 roles with two permissions each. Each user has two roles, and ann has 1,000.
func large(tb testing.TB) *State {
	users, roles := []User{{Name: Root, Roles: []string{Root}}}, []Role(nil)
	ann := User{Name: "ann"}
	for i := range 5000 {
		name := fmt.Sprintf("role%04d", i)
		roles = append(roles,
			Role{name, []Permission{{name + "/", name + "0", ReadWrite}, {"shared/" + name, "", Read}}})
		users = append(users, User{Name: fmt.Sprintf("user%04d", i), Roles: []string{name, "role0000"}})
		if i < 1000 {
			ann.Roles = append(ann.Roles, name)
		}
	}
	s, err := Restore(Parts{Revision: 1, Enabled: true, Users: append(users, ann), Roles: roles})
	if err != nil {
		tb.Fatal(err)
	}
	return s
}

func BenchmarkQuestion(b *testing.B) {
	s := large(b)
	key := []byte("role0500/x")
	for b.Loop() {
		if err := s.MayWrite(Caller{"ann", 1}, key, nil); err != nil {
			b.Fatal(err)
		}
	}
}

// BenchmarkChange measures a change of a role that all users have, and the first permission check after it.
func BenchmarkChange(b *testing.B) {
	s := large(b)
	key := []byte("role0500/x")
	for b.Loop() {
		s = mustChange(b, s, grant("role0000", "new", "", Read))
		if err := s.MayWrite(Caller{"ann", s.Revision()}, key, nil); err != nil {
			b.Fatal(err)
		}
	}
}
