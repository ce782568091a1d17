package auth

import (
	"fmt"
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
