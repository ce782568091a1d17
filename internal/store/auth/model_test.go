package auth

import (
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
)

// model is a naive reference implementation of State: it uses maps, and each check scans all permissions.
type model struct {
	revision uint64
	enabled  bool
	users    map[string]*User
	roles    map[string]map[[2]string]Access
}

func (m *model) change(c *Change) error {
	u, r := m.users[c.User], m.roles[c.Role]
	at := [2]string{c.Permission.Key, c.Permission.RangeEnd}
	_, permitted := r[at]
	held := u != nil && slices.Contains(u.Roles, c.Role)
	switch c.Op {
	case Enable:
		switch root := m.users[Root]; {
		case m.enabled:
		case root == nil:
			return ErrRootUserNotExist
		case !slices.Contains(root.Roles, Root):
			return ErrRootRoleNotExist
		}
		m.enabled = true
		return nil
	case Disable:
		if !m.enabled {
			return nil
		}
		m.enabled = false
	case UserAdd:
		if c.User == "" {
			return ErrUserEmpty
		} else if u != nil {
			return ErrUserAlreadyExist
		}
		m.users[c.User] = &User{Name: c.User, NoPassword: c.NoPassword, Since: m.revision + 1}
	case UserDelete, UserChangePassword, UserGrantRole, UserRevokeRole:
		if m.enabled && c.User == Root && (c.Op == UserDelete || c.Op == UserRevokeRole && c.Role == Root) {
			return ErrInvalidAuthMgmt
		} else if u == nil {
			return ErrUserNotFound
		}
		switch {
		case c.Op == UserDelete:
			delete(m.users, c.User)
		case c.Op == UserChangePassword:
			u.Since = m.revision + 1
		case c.Op == UserGrantRole && c.Role != Root && r == nil:
			return ErrRoleNotFound
		case c.Op == UserGrantRole && held:
			return nil
		case c.Op == UserGrantRole:
			u.Roles = append(u.Roles, c.Role)
		case !held:
			return ErrRoleNotGranted
		default:
			u.Roles = slices.DeleteFunc(u.Roles, func(role string) bool { return role == c.Role })
		}
	case RoleAdd:
		if c.Role == "" {
			return ErrRoleEmpty
		} else if r != nil {
			return ErrRoleAlreadyExist
		}
		m.roles[c.Role] = map[[2]string]Access{}
	case RoleDelete:
		if m.enabled && c.Role == Root {
			return ErrInvalidAuthMgmt
		} else if r == nil {
			return ErrRoleNotFound
		}
		delete(m.roles, c.Role)
		for _, u := range m.users {
			u.Roles = slices.DeleteFunc(u.Roles, func(role string) bool { return role == c.Role })
		}
	case RoleGrantPermission:
		if at[0] == "" || at[1] != "" && at[1] != "\x00" && at[1] <= at[0] || c.Permission.Access > ReadWrite {
			return ErrInvalidAuthMgmt
		} else if r == nil {
			return ErrRoleNotFound
		}
		r[at] = c.Permission.Access
	case RoleRevokePermission:
		if r == nil {
			return ErrRoleNotFound
		} else if !permitted {
			return ErrPermissionNotGranted
		}
		delete(r, at)
	case SetTokenKey:
		if c.Key == nil {
			return ErrInvalidChange
		}
		return nil
	default:
		return ErrInvalidChange
	}
	m.revision++
	return nil
}

// may checks each key at which the result can change: the first of the range, and those right after a permission.
func (m *model) may(c Caller, key, end string, not Access) error {
	u := m.users[c.User]
	switch {
	case !m.enabled:
		return nil
	case c.User == "" || c.Revision == 0:
		return ErrUserEmpty
	case u == nil && c.Revision < m.revision, u != nil && c.Revision < u.Since:
		return ErrAuthOldRevision
	case u == nil:
		return ErrPermissionDenied
	case slices.Contains(u.Roles, Root):
		return nil
	}
	if key == "" {
		key = "\x00"
	}
	keys := []string{key}
	if end == "\x00" {
		keys = append(keys, "\xff\xff") // represents the keys after all bounded permissions
	}
	has := func(key string) (has bool) {
		for _, role := range u.Roles {
			for at, access := range m.roles[role] {
				in := key == at[0] || key > at[0] && (key < at[1] || at[1] == "\x00")
				has = has || access != not && in
			}
		}
		return has
	}
	for _, role := range u.Roles {
		for at := range m.roles[role] {
			after := at[1]
			if after == "" {
				after = at[0] + "\x00"
			}
			if after > key && (after < end || end == "\x00") {
				keys = append(keys, after)
			}
		}
	}
	for _, key := range keys {
		if !has(key) {
			return ErrPermissionDenied
		}
	}
	return nil
}

// input turns the bytes of a fuzz input into choices.
type input []byte

func (in *input) pick(of ...string) string { return of[in.number(len(of))] }

func (in *input) number(n int) int {
	if len(*in) == 0 {
		return 0
	}
	v := int((*in)[0]) % n
	*in = (*in)[1:]
	return v
}

func (in *input) key() string {
	return in.pick("", "\x00", "a", "a\x00", "b", "c", "ca", "d", "e", "\xfe")
}

func (in *input) change() *Change {
	return &Change{
		Op:   Op(in.number(int(opEnd) + 1)),
		User: in.pick("ann", "bob", Root, ""), Role: in.pick("r", "s", "t", Root, ""),
		NoPassword: in.number(2) == 1, Permission: Permission{in.key(), in.key(), Access(in.number(4))},
		Key: [][]byte{nil, {1}, {2}}[in.number(3)],
	}
}

// checkChanged checks the result of State.Changed against the contents of both states.
func checkChanged(t *testing.T, before, now *State) {
	users, roles := now.Changed(before)
	for _, name := range []string{"ann", "bob", Root, "r", "s", "t"} {
		a, wasUser := before.User(name)
		b, isUser := now.User(name)
		if changed := slices.Contains(users, name); changed != (wasUser != isUser || !reflect.DeepEqual(a, b)) &&
			(!changed || a.Since == b.Since) {
			t.Fatalf("user %s has changed: %v, from %+v to %+v", name, changed, a, b)
		}
		c, wasRole := before.Role(name)
		d, isRole := now.Role(name)
		if changed := slices.Contains(roles, name); !changed && (wasRole != isRole || !reflect.DeepEqual(c, d)) {
			t.Fatalf("role %s has changed, from %+v to %+v", name, c, d)
		}
	}
}

// FuzzChanges applies the same changes to a State and the model, and compares their permission checks.
func FuzzChanges(f *testing.F) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 200 {
		seed := make([]byte, 8*(1+random.IntN(60)))
		for i := range seed {
			seed[i] = byte(random.Uint32())
		}
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		s, m := New(), &model{revision: 1, users: map[string]*User{}, roles: map[string]map[[2]string]Access{}}
		in := input(data)
		both := func(c *Change) {
			next, err := s.Change(c)
			if want := m.change(c); err != want {
				t.Fatalf("%+v: %v, want %v", c, err, want)
			}
			if err == nil {
				checkChanged(t, s, next)
				s = next
			}
			if s.revision != m.revision || s.enabled != m.enabled || s.userCount != len(m.users) {
				t.Fatalf("%+v: revision %d, on: %v, want %d, %v", c, s.revision, s.enabled, m.revision, m.enabled)
			}
		}
		for _, c := range []Change{ // so that the checks have something to decide
			{Op: UserAdd, User: Root}, {Op: UserGrantRole, User: Root, Role: Root}, {Op: Enable},
			{Op: RoleAdd, Role: "r"}, {Op: RoleAdd, Role: "s"}, {Op: UserAdd, User: "ann"},
			{Op: UserGrantRole, User: "ann", Role: "r"}, {Op: UserGrantRole, User: "ann", Role: "s"},
		} {
			both(&c)
		}
		for len(in) > 0 {
			both(in.change())
			c := Caller{in.pick("ann", "ann", "bob", Root, ""), s.revision - uint64(in.number(3))}
			key, end := in.key(), in.key()
			if u := s.users.get(c.User); u != nil && in.number(2) == 1 {
				s.mergeRoles(u)
			}
			if got, want := s.MayRead(c, []byte(key), []byte(end)), m.may(c, key, end, Write); got != want {
				t.Fatalf("%+v reads [%q, %q): %v, want %v", c, key, end, got, want)
			}
			if got, want := s.MayWrite(c, []byte(key), []byte(end)), m.may(c, key, end, Read); got != want {
				t.Fatalf("%+v writes [%q, %q): %v, want %v", c, key, end, got, want)
			}
		}
		again, err := Restore(s.Parts())
		if err != nil || again.MemoryBytes() != s.MemoryBytes() || again.bytes != s.bytes ||
			!reflect.DeepEqual(again.Parts(), s.Parts()) {
			t.Fatalf("restored: %v: %+v, want %+v", err, again, s)
		}
	})
}
