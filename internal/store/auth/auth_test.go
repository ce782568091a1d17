package auth

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
)

// mustChange applies changes, all of which must succeed.
func mustChange(t testing.TB, s *State, changes ...Change) *State {
	t.Helper()
	for _, c := range changes {
		next, err := s.Change(&c)
		if err != nil {
			t.Fatalf("%+v: %v", c, err)
		}
		s = next
	}
	return s
}

func grant(role, key, end string, a Access) Change {
	return Change{Op: RoleGrantPermission, Role: role, Permission: Permission{key, end, a}}
}

// enabledState returns a state with users root and ann. Ann has the roles "a" and "b" with the given permissions.
func enabledState(t testing.TB, a, b []Permission) *State {
	s := mustChange(t, New(),
		Change{Op: UserAdd, User: Root, Hash: []byte("#root")}, Change{Op: UserGrantRole, User: Root, Role: Root},
		Change{Op: UserAdd, User: "ann", Hash: []byte("#ann")},
		Change{Op: RoleAdd, Role: "a"}, Change{Op: RoleAdd, Role: "b"},
		Change{Op: UserGrantRole, User: "ann", Role: "b"}, Change{Op: UserGrantRole, User: "ann", Role: "a"})
	for _, p := range a {
		s = mustChange(t, s, grant("a", p.Key, p.RangeEnd, p.Access))
	}
	for _, p := range b {
		s = mustChange(t, s, grant("b", p.Key, p.RangeEnd, p.Access))
	}
	return mustChange(t, s, Change{Op: Enable})
}

func TestRights(t *testing.T) {
	s := enabledState(t,
		[]Permission{{"a", "m", Read}, {"one", "", ReadWrite}, {"x", "z", Write}},
		[]Permission{{"m", "n", ReadWrite}, {"zz", "\x00", Read}, {"b", "c", Write}})
	for _, test := range []struct {
		key, end    string
		read, write bool
	}{
		{"a", "", true, false},
		{"a", "n", true, false}, // merged over both roles
		{"a", "n\x00", false, false},
		{"b", "c", true, true},
		{"b", "b", true, true}, // an empty range
		{"b", "a", true, true},
		{"n", "", false, false},
		{"one", "", true, true},
		{"one", "one\x00", true, true}, // the same, as a range
		{"one", "one\x01", false, false},
		{"one", "\x00", false, false}, // one key is not all keys from it on
		{"y", "", false, true},
		{"zz", "\x00", true, false},
		{"zz", "zzz", true, false},
		{"z", "\x00", false, false},
		{"", "", false, false},
		{"", "\x00", false, false},
	} {
		ann := Caller{"ann", s.Revision()}
		if got := s.MayRead(ann, []byte(test.key), []byte(test.end)) == nil; got != test.read {
			t.Errorf("read [%q, %q): %v", test.key, test.end, got)
		}
		if got := s.MayWrite(ann, []byte(test.key), []byte(test.end)) == nil; got != test.write {
			t.Errorf("write [%q, %q): %v", test.key, test.end, got)
		}
		if err := s.MayWrite(Caller{Root, s.Revision()}, []byte(test.key), []byte(test.end)); err != nil {
			t.Errorf("root, write [%q, %q): %v", test.key, test.end, err)
		}
	}
}

func TestAllKeys(t *testing.T) {
	s := enabledState(t, []Permission{{"\x00", "\x00", Read}}, nil)
	for _, key := range []string{"", "\x00", "a", "\xff"} {
		for _, end := range []string{"", "\x00", "z"} {
			if err := s.MayRead(Caller{"ann", s.Revision()}, []byte(key), []byte(end)); err != nil {
				t.Errorf("[%q, %q): %v", key, end, err)
			}
		}
	}
}

// TestRules checks each of etcd's rules, and the error that it returns.
func TestRules(t *testing.T) {
	permission := Permission{"k", "", Read}
	s := New()
	for i, test := range []struct {
		c        Change
		err      error
		revision uint64
	}{
		{Change{Op: Enable}, ErrRootUserNotExist, 1},
		{Change{Op: Disable}, nil, 1},
		{Change{Op: UserAdd}, ErrUserEmpty, 1},
		{Change{Op: UserAdd, User: Root, Hash: []byte("#1")}, nil, 2},
		{Change{Op: UserAdd, User: Root}, ErrUserAlreadyExist, 2},
		{Change{Op: Enable}, ErrRootRoleNotExist, 2},
		{Change{Op: UserGrantRole, User: Root, Role: Root}, nil, 3}, // though there is no such role
		{Change{Op: UserGrantRole, User: Root, Role: Root}, nil, 3},
		{Change{Op: Enable}, nil, 3},
		{Change{Op: Enable}, nil, 3},
		{Change{Op: UserDelete, User: Root}, ErrInvalidAuthMgmt, 3},
		{Change{Op: UserRevokeRole, User: Root, Role: Root}, ErrInvalidAuthMgmt, 3},
		{Change{Op: RoleDelete, Role: Root}, ErrInvalidAuthMgmt, 3},
		{Change{Op: RoleAdd}, ErrRoleEmpty, 3},
		{Change{Op: RoleAdd, Role: "r"}, nil, 4},
		{Change{Op: RoleAdd, Role: "r"}, ErrRoleAlreadyExist, 4},
		{Change{Op: RoleGrantPermission, Role: "s", Permission: permission}, ErrRoleNotFound, 4},
		{Change{Op: RoleGrantPermission, Role: "s"}, ErrInvalidAuthMgmt, 4},
		{Change{Op: RoleGrantPermission, Role: "r", Permission: Permission{"b", "a", Read}}, ErrInvalidAuthMgmt, 4},
		{Change{Op: RoleGrantPermission, Role: "r", Permission: Permission{"b", "b", Read}}, ErrInvalidAuthMgmt, 4},
		{Change{Op: RoleGrantPermission, Role: "r", Permission: Permission{"b", "", 3}}, ErrInvalidAuthMgmt, 4},
		{Change{Op: RoleGrantPermission, Role: "r", Permission: permission}, nil, 5},
		{Change{Op: RoleGrantPermission, Role: "r", Permission: permission}, nil, 6},
		{Change{Op: RoleRevokePermission, Role: "s", Permission: permission}, ErrRoleNotFound, 6},
		{Change{Op: RoleRevokePermission, Role: "r", Permission: Permission{"k", "l", 0}}, ErrPermissionNotGranted, 6},
		{Change{Op: RoleRevokePermission, Role: "r", Permission: Permission{"k", "", Write}}, nil, 7},
		{Change{Op: UserAdd, User: "ann", NoPassword: true, Hash: []byte("#2")}, nil, 8},
		{Change{Op: UserGrantRole, User: "ann", Role: "s"}, ErrRoleNotFound, 8},
		{Change{Op: UserGrantRole, User: "bob", Role: "s"}, ErrUserNotFound, 8},
		{Change{Op: UserRevokeRole, User: "ann", Role: "r"}, ErrRoleNotGranted, 8},
		{Change{Op: UserRevokeRole, User: "bob", Role: "r"}, ErrUserNotFound, 8},
		{Change{Op: UserGrantRole, User: "ann", Role: "r"}, nil, 9},
		{Change{Op: UserChangePassword, User: "ann", Hash: []byte("#3")}, nil, 10},
		{Change{Op: UserChangePassword, User: "bob"}, ErrUserNotFound, 10},
		{Change{Op: RoleDelete, Role: "r"}, nil, 11},
		{Change{Op: RoleDelete, Role: "r"}, ErrRoleNotFound, 11},
		{Change{Op: UserDelete, User: "bob"}, ErrUserNotFound, 11},
		{Change{}, ErrInvalidChange, 11},
		{Change{Op: opEnd}, ErrInvalidChange, 11},
		{Change{Op: UserAdd, User: "\xff"}, ErrInvalidName, 11},
		{Change{Op: RoleAdd, Role: string(make([]byte, nameBytesMax+1))}, ErrInvalidName, 11},
		{Change{Op: SetTokenKey}, ErrInvalidChange, 11},
		{Change{Op: SetTokenKey, Key: make([]byte, tokenKeyBytesMax+1)}, ErrInvalidChange, 11},
		{Change{Op: SetTokenKey, Key: make([]byte, tokenKeyBytesMax)}, nil, 11},
		{Change{Op: Disable}, nil, 12},
		{Change{Op: UserDelete, User: Root}, nil, 13},
	} {
		next, err := s.Change(&test.c)
		if err == nil {
			s = next
		}
		if !errors.Is(err, test.err) || s.Revision() != test.revision {
			t.Errorf("%d: %+v: %v, revision %d", i, test.c, err, s.Revision())
		}
	}
	if u, ok := s.User("ann"); !ok || !u.NoPassword || u.Hash != nil || len(u.Roles) != 0 || len(s.Users()) != 1 {
		t.Errorf("ann is %+v", u)
	}
}

// TestCallers: which callers are rejected, and with which error.
func TestCallers(t *testing.T) {
	old := enabledState(t, []Permission{{"k", "", Read}}, nil)
	s := mustChange(t, old, Change{Op: UserAdd, User: "bob"})
	now := s.Revision()
	s = mustChange(t, s, Change{Op: UserChangePassword, User: "bob", Hash: []byte("#new")})
	for _, test := range []struct {
		c           Caller
		read, admin error
	}{
		{Caller{}, ErrUserEmpty, ErrUserEmpty},
		{Caller{"ann", 0}, ErrUserEmpty, ErrUserEmpty},
		{Caller{"ann", old.Revision()}, nil, ErrPermissionDenied}, // other users do not matter
		{Caller{"ann", s.Revision() + 9}, nil, ErrPermissionDenied},
		{Caller{"bob", now}, ErrAuthOldRevision, ErrAuthOldRevision},
		{Caller{"bob", s.Revision()}, ErrPermissionDenied, ErrPermissionDenied},
		{Caller{"eve", now}, ErrAuthOldRevision, ErrAuthOldRevision}, // may have been deleted
		{Caller{"eve", s.Revision()}, ErrPermissionDenied, ErrUserNotFound},
		{Caller{Root, old.Revision()}, nil, nil},
	} {
		if err := s.MayRead(test.c, []byte("k"), nil); err != test.read {
			t.Errorf("%+v reads: %v", test.c, err)
		}
		if err := s.MayAdminister(test.c); err != test.admin {
			t.Errorf("%+v administers: %v", test.c, err)
		}
	}
	s = mustChange(t, s, Change{Op: Disable})
	if err := errors.Join(s.MayWrite(Caller{}, nil, nil), s.MayAdminister(Caller{})); err != nil {
		t.Errorf("while authentication is off: %v", err)
	}
}

// TestOlderStatesStay: a State is not affected by the changes that derive later states from it.
func TestOlderStatesStay(t *testing.T) {
	s := enabledState(t, []Permission{{"k", "", ReadWrite}}, nil)
	ann, k := Caller{"ann", s.Revision()}, []byte("k")
	s.mergeRoles(s.users.get("ann"))
	for _, c := range []Change{
		{Op: UserRevokeRole, User: "ann", Role: "a"},
		{Op: RoleDelete, Role: "a"},
		{Op: RoleRevokePermission, Role: "a", Permission: Permission{Key: "k"}},
		grant("a", "k", "", Read),
		{Op: UserDelete, User: "ann"},
	} {
		next := mustChange(t, s, c)
		if s.MayWrite(ann, k, nil) != nil || next.MayWrite(ann, k, nil) == nil || s.MayWrite(ann, k, nil) != nil {
			t.Errorf("%+v changed the state before it, or nothing", c)
		}
	}
	parts := s.Parts()
	slices.Reverse(parts.Users)
	if again, err := Restore(parts); err != nil || again.MayWrite(ann, k, nil) != nil ||
		again.bytes != s.bytes {
		t.Errorf("restored: %v", err)
	}
}

// TestQuestionsWhileStatesAreMade: states share their unchanged parts, and goroutines check permissions on them while
// the next one is built.
func TestQuestionsWhileStatesAreMade(t *testing.T) {
	s := enabledState(t, []Permission{{"a", "c", ReadWrite}}, []Permission{{"c", "e", Read}})
	var asked sync.WaitGroup
	for i := range 200 {
		now, ann := s, Caller{"ann", s.Revision()}
		for range 2 {
			asked.Go(func() {
				if now.MayRead(ann, []byte("a"), []byte("e")) != nil || now.MayWrite(ann, []byte("c"), nil) == nil {
					t.Errorf("state %d returns a wrong result", i)
				}
			})
		}
		s = mustChange(t, s, Change{Op: RoleAdd, Role: fmt.Sprint(i)}, grant("b", "x", "", Read),
			Change{Op: UserGrantRole, User: "ann", Role: fmt.Sprint(i)})
	}
	asked.Wait()
}
