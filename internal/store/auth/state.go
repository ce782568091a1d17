package auth

import (
	"slices"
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
	users    *table[*User]
	roles    *table[*role]
	holders  *table[*table[string]] // the names of the users who have a role, by role
	merged   *mergedRights

	userCount, roleCount int
	bytes                int64 // total size of users and roles, which stateBytesMax limits
	overhead             int64 // what they take in memory beyond that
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

// role is a Role with a lazily filled cache of its merged rights.
type role struct {
	*Role  // never changes
	rights atomic.Pointer[rights]
}

// New returns the state of a new cluster: no users, authentication is off, revision 1.
func New() *State { return &State{revision: 1} }

// Revision returns the auth revision, which counts changes. As in etcd, it starts at 1, and Enable does not change it.
func (s *State) Revision() uint64 { return s.revision }

// Enabled reports whether authentication is on.
func (s *State) Enabled() bool { return s.enabled }

// TokenKey returns a random value that is nil until a member sets one, and that Disable discards. A server's simple
// tokens are valid only while it stays the same. Backups contain it, so do not sign tokens with it.
func (s *State) TokenKey() []byte { return s.tokenKey }

// MemoryBytes returns an estimate of the memory that the users, roles and permissions take.
func (s *State) MemoryBytes() int64 { return s.bytes + s.overhead }

// WithoutTokenKey returns the state without its TokenKey, as a new cluster has it.
func (s *State) WithoutTokenKey() *State {
	next := *s
	next.tokenKey = nil
	return &next
}

// User returns a user, and false if there is none of this name.
func (s *State) User(name string) (User, bool) {
	if u := s.users.get(name); u != nil {
		return *u, true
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
	users := make([]User, 0, s.userCount)
	for u := range s.users.all() {
		users = append(users, *u)
	}
	return users
}

// Roles returns all roles, sorted by name.
func (s *State) Roles() []Role {
	roles := make([]Role, 0, s.roleCount)
	for r := range s.roles.all() {
		roles = append(roles, *r.Role)
	}
	return roles
}

// Changed returns the names of the users and roles that were added, modified or deleted since an earlier state.
func (s *State) Changed(since *State) (users, roles []string) {
	return s.users.appendChanged(nil, since.users), s.roles.appendChanged(nil, since.roles)
}

// Has reports whether the user has a role.
func (u *User) Has(role string) bool {
	_, ok := slices.BinarySearch(u.Roles, role)
	return ok
}
