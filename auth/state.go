package auth

import (
	"slices"
	"sort"
	"sync/atomic"
)

// Root is the name of the user and of the role that may do everything.
const Root = "root"

// State holds all users and roles, and whether authentication is enabled. Do not modify the slices that its methods
// return.
type State struct {
	revision uint64
	enabled  bool
	tokenKey []byte
	users    table[*user]
	roles    table[*role]
	bytes    int64 // total size of users and roles
}

// User is an account that can authenticate.
type User struct {
	Name       string
	Hash       []byte   // bcrypt hash of the password
	NoPassword bool     // the user authenticates with a certificate, and never with a password
	Roles      []string // sorted
	// Since is the revision at which the user was added or its password last changed. Callers that authenticated
	// earlier must authenticate again.
	Since uint64
}

// Role is a set of permissions, sorted by Key and then by RangeEnd.
type Role struct {
	Name        string
	Permissions []Permission
}

// Permission grants access to a range of keys. An empty RangeEnd selects the single key, and "\x00" means no upper
// bound.
type Permission struct {
	Key, RangeEnd string
	Access        Access
}

// Access is the type of a Permission. The values are etcd's.
type Access int32

// The permission types.
const (
	Read Access = iota
	Write
	ReadWrite
)

// user is a User with a lazily filled cache of its merged rights. A change that affects the rights replaces the user,
// which invalidates the cache.
type user struct {
	*User  // never changes
	rights atomic.Pointer[rights]
}

// role is a Role with a lazily filled cache of its merged rights.
type role struct {
	*Role  // never changes
	rights atomic.Pointer[rights]
}

func (u *user) name() string { return u.Name }
func (r *role) name() string { return r.Name }

// New returns the state of a new cluster: no users, authentication is off, revision 1.
func New() *State { return &State{revision: 1} }

// Revision returns the auth revision, which counts changes. As in etcd, it starts at 1, and Enable does not change it.
func (s *State) Revision() uint64 { return s.revision }

// Enabled reports whether authentication is on.
func (s *State) Enabled() bool { return s.enabled }

// TokenKey returns a random value that is nil until a member sets one, and that Disable discards. A server's simple
// tokens are valid only while it stays the same. Backups contain it, so do not sign tokens with it.
func (s *State) TokenKey() []byte { return s.tokenKey }

// WithoutTokenKey returns the state without its TokenKey, as a new cluster has it.
func (s *State) WithoutTokenKey() *State {
	next := *s
	next.tokenKey = nil
	return &next
}

// User returns a user, and false if there is none of this name.
func (s *State) User(name string) (User, bool) {
	if u := s.users.get(name); u != nil {
		return *u.User, true
	}
	return User{}, false
}

// Role returns a role, and false if there is none of this name. For role root it returns only the explicitly granted
// permissions, although root may do everything. etcd shows that as one permission: read and write, Key "", RangeEnd
// "\x00".
func (s *State) Role(name string) (Role, bool) {
	if r := s.roles.get(name); r != nil {
		return *r.Role, true
	}
	return Role{}, false
}

// Users returns all users, sorted by name.
func (s *State) Users() []User {
	users := make([]User, len(s.users))
	for i, u := range s.users {
		users[i] = *u.User
	}
	return users
}

// Roles returns all roles, sorted by name.
func (s *State) Roles() []Role {
	roles := make([]Role, len(s.roles))
	for i, r := range s.roles {
		roles[i] = *r.Role
	}
	return roles
}

// Changed returns the names of the users and roles that were added, modified or deleted since an earlier state.
func (s *State) Changed(since *State) (users, roles []string) {
	return changed(since.users, s.users, func(a, b *user) bool { return a.User == b.User }),
		changed(since.roles, s.roles, func(a, b *role) bool { return a.Role == b.Role })
}

// changed returns the names of the elements that differ between two tables, in order.
func changed[E element](before, now table[E], same func(a, b E) bool) (names []string) {
	for len(before) > 0 || len(now) > 0 {
		switch {
		case len(now) == 0 || len(before) > 0 && before[0].name() < now[0].name():
			names = append(names, before[0].name())
			before = before[1:]
		case len(before) == 0 || now[0].name() < before[0].name():
			names = append(names, now[0].name())
			now = now[1:]
		default:
			if !same(before[0], now[0]) {
				names = append(names, now[0].name())
			}
			before, now = before[1:], now[1:]
		}
	}
	return names
}

// Has reports whether the user has a role.
func (u *User) Has(role string) bool {
	_, ok := slices.BinarySearch(u.Roles, role)
	return ok
}

// table is a copy-on-write list, sorted by name. A copy takes microseconds for thousands of pointers, and does not
// disturb readers of the old table.
type table[E element] []E

type element interface {
	comparable
	name() string
}

func (t table[E]) find(name string) (int, bool) {
	i := sort.Search(len(t), func(i int) bool { return t[i].name() >= name })
	return i, i < len(t) && t[i].name() == name
}

// get returns nil if there is no element of this name.
func (t table[E]) get(name string) (e E) {
	if i, ok := t.find(name); ok {
		return t[i]
	}
	return e
}

// with returns the table with e, which replaces an element of the same name.
func (t table[E]) with(e E) table[E] {
	i, ok := t.find(e.name())
	next := make(table[E], 0, len(t)+1)
	next = append(append(next, t[:i]...), e)
	if ok {
		i++
	}
	return append(next, t[i:]...)
}

func (t table[E]) without(name string) table[E] {
	i, ok := t.find(name)
	if !ok {
		return t
	}
	return append(slices.Clone(t[:i]), t[i+1:]...)
}
