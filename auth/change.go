package auth

import (
	"slices"
	"strings"
	"unicode/utf8"
)

// Op is what a Change does. The names are those of etcd's calls.
type Op byte

// What can be changed, and which fields of Change say how.
const (
	Enable               Op = iota + 1
	Disable                 // a change of nothing if authentication is off; forgets the TokenKey
	UserAdd                 // User, Hash, NoPassword
	UserDelete              // User
	UserChangePassword      // User, Hash, which counts for nothing if the user has NoPassword
	UserGrantRole           // User, Role; a change of nothing if the user has the role
	UserRevokeRole          // User, Role
	RoleAdd                 // Role
	RoleDelete              // Role, which all users lose
	RoleGrantPermission     // Role, Permission, which replaces one of the same range: etcd may keep both
	RoleRevokePermission    // Role, Permission, of which the Access counts for nothing
	SetTokenKey             // Key; a change of nothing if there is one, so that all members have the same
	opEnd
)

// Change is one change of users or roles.
type Change struct {
	Op         Op
	User, Role string
	Hash       []byte // belongs to the State from then on
	NoPassword bool
	Permission Permission
	Key        []byte // belongs to the State from then on
}

// These bound what a State holds. Members with other bounds would come to other states, so another value needs a new
// level of commands. bbolt, which has etcd's data, takes no longer names.
const (
	nameBytesMax     = 32768
	tokenKeyBytesMax = 64
	stateBytesMax    = 64 << 20
	entryBytes       = 64 // what a user, a role or a permission counts for besides its strings
)

// Known reports whether this version of the package knows what the Op does.
func (o Op) Known() bool { return o >= Enable && o < opEnd }

// Check returns the error that any State has for the change, or nil.
func (c *Change) Check() error {
	switch {
	case !c.Op.Known():
		return ErrInvalidChange
	case c.Op == UserAdd && c.User == "":
		return ErrUserEmpty
	case c.Op == RoleAdd && c.Role == "":
		return ErrRoleEmpty
	case c.Op == UserAdd && !validName(c.User), c.Op == RoleAdd && !validName(c.Role):
		return ErrInvalidName
	case c.Op == RoleGrantPermission && !c.Permission.Valid():
		return ErrInvalidAuthMgmt
	case c.Op == SetTokenKey && (len(c.Key) == 0 || len(c.Key) > tokenKeyBytesMax):
		return ErrInvalidChange
	}
	return nil
}

func validName(name string) bool { return len(name) <= nameBytesMax && utf8.ValidString(name) }

// Change returns the state after a change. It returns an error if the change cannot be, and s itself if it changes
// nothing.
func (s *State) Change(c *Change) (*State, error) {
	if err := c.Check(); err != nil {
		return nil, err
	}
	next := *s
	next.revision++
	changed, err := next.change(c)
	switch {
	case err != nil:
		return nil, err
	case !changed:
		return s, nil
	case next.bytes > stateBytesMax && next.bytes > s.bytes:
		return nil, ErrFull
	}
	return &next, nil
}

func (s *State) change(c *Change) (changed bool, err error) {
	switch c.Op {
	case Enable:
		return s.enable()
	case Disable:
		changed = s.enabled
		s.enabled, s.tokenKey = false, nil
		return changed, nil
	case UserAdd:
		return true, s.addUser(c)
	case UserDelete, UserChangePassword, UserGrantRole, UserRevokeRole:
		return s.changeUser(c)
	case RoleAdd:
		return true, s.addRole(c.Role)
	case RoleDelete:
		return true, s.deleteRole(c.Role)
	case RoleGrantPermission, RoleRevokePermission:
		return true, s.changeRole(c)
	}
	return s.setTokenKey(c.Key), nil
}

func (s *State) enable() (changed bool, err error) {
	switch root := s.users.get(Root); {
	case s.enabled:
		return false, nil
	case root == nil:
		return false, ErrRootUserNotExist
	case !root.Has(Root):
		return false, ErrRootRoleNotExist
	}
	s.enabled = true
	s.revision-- // etcd does not count it
	return true, nil
}

func (s *State) setTokenKey(key []byte) (changed bool) {
	if s.tokenKey != nil {
		return false
	}
	s.tokenKey = key
	s.revision-- // etcd has none
	return true
}

func (s *State) addUser(c *Change) error {
	if s.users.get(c.User) != nil {
		return ErrUserAlreadyExist
	}
	s.putUser(User{Name: c.User, NoPassword: c.NoPassword, Since: s.revision}.withHash(c.Hash))
	return nil
}

func (u User) withHash(hash []byte) User {
	if u.Hash = nil; !u.NoPassword && len(hash) > 0 {
		u.Hash = hash
	}
	return u
}

func (s *State) changeUser(c *Change) (changed bool, err error) {
	if s.enabled && c.User == Root && (c.Op == UserDelete || c.Op == UserRevokeRole && c.Role == Root) {
		return false, ErrInvalidAuthMgmt
	}
	old := s.users.get(c.User)
	if old == nil {
		return false, ErrUserNotFound
	}
	u := *old.User
	i, has := slices.BinarySearch(u.Roles, c.Role)
	switch c.Op {
	case UserDelete:
		s.bytes -= u.bytes()
		s.users = s.users.without(c.User)
		return true, nil
	case UserChangePassword:
		u = u.withHash(c.Hash)
		u.Since = s.revision
	case UserGrantRole:
		if c.Role != Root && s.roles.get(c.Role) == nil {
			return false, ErrRoleNotFound
		}
		if has {
			return false, nil
		}
		u.Roles = slices.Insert(slices.Clone(u.Roles), i, c.Role)
	case UserRevokeRole:
		if !has {
			return false, ErrRoleNotGranted
		}
		u.Roles = without(u.Roles, i)
	}
	s.putUser(u)
	return true, nil
}

// without returns a copy of the list that lacks element i, and nil if that leaves none.
func without[E any](list []E, i int) []E { return append(append([]E(nil), list[:i]...), list[i+1:]...) }

func (s *State) addRole(name string) error {
	if s.roles.get(name) != nil {
		return ErrRoleAlreadyExist
	}
	s.putRole(Role{Name: name})
	return nil
}

func (s *State) deleteRole(name string) error {
	if s.enabled && name == Root {
		return ErrInvalidAuthMgmt
	}
	old := s.roles.get(name)
	if old == nil {
		return ErrRoleNotFound
	}
	s.bytes -= old.bytes()
	s.roles = s.roles.without(name)
	s.replaceHolders(name, func(old *User) *User {
		u := *old
		i, _ := slices.BinarySearch(u.Roles, name)
		u.Roles = without(u.Roles, i)
		s.bytes -= int64(len(name))
		return &u
	})
	return nil
}

func (s *State) changeRole(c *Change) error {
	p := c.Permission
	old := s.roles.get(c.Role)
	if old == nil {
		return ErrRoleNotFound
	}
	r := *old.Role
	i, has := slices.BinarySearchFunc(r.Permissions, p, Permission.compare)
	switch {
	case c.Op == RoleRevokePermission && !has:
		return ErrPermissionNotGranted
	case c.Op == RoleRevokePermission:
		r.Permissions = without(r.Permissions, i)
	case has:
		r.Permissions = slices.Clone(r.Permissions)
		r.Permissions[i] = p
	default:
		r.Permissions = slices.Insert(slices.Clone(r.Permissions), i, p)
	}
	s.putRole(r)
	return nil
}

// Valid reports whether a permission has a key, a range that is not empty, and a known access.
func (p *Permission) Valid() bool {
	return p.Key != "" && (p.RangeEnd == "" || p.RangeEnd == noEnd || p.Key < p.RangeEnd) &&
		p.Access >= Read && p.Access <= ReadWrite
}

func (p Permission) compare(o Permission) int {
	if c := strings.Compare(p.Key, o.Key); c != 0 {
		return c
	}
	return strings.Compare(p.RangeEnd, o.RangeEnd)
}

// putUser adds a user, or replaces the one of the same name.
func (s *State) putUser(u User) {
	if old := s.users.get(u.Name); old != nil {
		s.bytes -= old.bytes()
	}
	s.bytes += u.bytes()
	s.users = s.users.with(&user{User: &u})
}

// putRole adds a role, or replaces the one of the same name. The users that have it get new rights.
func (s *State) putRole(r Role) {
	if old := s.roles.get(r.Name); old != nil {
		s.bytes -= old.bytes()
	}
	s.bytes += r.bytes()
	s.roles = s.roles.with(&role{Role: &r})
	//mutant:skip revoked-permission-stays-cached
	s.replaceHolders(r.Name, func(u *User) *User { return u })
}

// replaceHolders has the rights of all users that have a role merged again, and replaces the users.
func (s *State) replaceHolders(role string, next func(*User) *User) {
	copied := false
	for i, old := range s.users {
		if !old.Has(role) {
			continue
		}
		if !copied {
			s.users, copied = slices.Clone(s.users), true
		}
		s.users[i] = &user{User: next(old.User)}
	}
}

func (u *User) bytes() int64 {
	n := entryBytes + len(u.Name) + len(u.Hash)
	for _, role := range u.Roles {
		n += len(role)
	}
	return int64(n)
}

func (r *Role) bytes() int64 {
	n := entryBytes + len(r.Name)
	for _, p := range r.Permissions {
		n += entryBytes + len(p.Key) + len(p.RangeEnd)
	}
	return int64(n)
}
