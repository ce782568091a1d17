package auth

import (
	"slices"
	"strings"
	"unicode/utf8"
)

// Op is the operation of a Change. The names are those of etcd's RPCs.
type Op byte

// The operations, and the fields of Change that each uses.
const (
	Enable               Op = iota + 1
	Disable                 // a no-op if authentication is disabled; discards the TokenKey
	UserAdd                 // User, Hash, NoPassword
	UserDelete              // User
	UserChangePassword      // User, Hash, which is ignored if the user has NoPassword
	UserGrantRole           // User, Role; a no-op if the user has the role
	UserRevokeRole          // User, Role
	RoleAdd                 // Role
	RoleDelete              // Role, which is also revoked from all users
	RoleGrantPermission     // Role, Permission, which replaces one for the same range; etcd may keep both
	RoleRevokePermission    // Role, Permission, whose Access is ignored
	SetTokenKey             // Key; a no-op if a key is already set, so that all members use the same one
	opEnd
)

// Change is one change of users or roles.
type Change struct {
	Op         Op
	User, Role string
	Hash       []byte // the State takes ownership
	NoPassword bool
	Permission Permission
	Key        []byte // the State takes ownership
}

// Limits of a State. Members with different limits would diverge, so changing one requires a new feature level. The
// name limit is the maximum key length of bbolt, where etcd stores its data.
const (
	nameBytesMax     = 32768
	tokenKeyBytesMax = 64
	stateBytesMax    = 64 << 20
	entryBytes       = 64 // fixed overhead of a user, a role or a permission
)

// Known reports whether this version of the package supports the Op.
func (o Op) Known() bool { return o >= Enable && o < opEnd }

// Check returns the error for a change that is invalid in every State, or nil.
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

// Change returns the state after a change. It returns an error if the change is rejected, and s itself if the change is
// a no-op.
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
	s.revision-- // etcd does not increment the revision for Enable
	return true, nil
}

func (s *State) setTokenKey(key []byte) (changed bool) {
	if s.tokenKey != nil {
		return false
	}
	s.tokenKey = key
	s.revision-- // etcd has no such change, so it must not affect the revision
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

// without returns a copy of the list without element i, or nil if the result is empty.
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

// putRole adds a role, or replaces the one of the same name. It invalidates the cached rights of the role's users.
func (s *State) putRole(r Role) {
	if old := s.roles.get(r.Name); old != nil {
		s.bytes -= old.bytes()
	}
	s.bytes += r.bytes()
	s.roles = s.roles.with(&role{Role: &r})
	//mutant:skip revoked-permission-stays-cached
	s.replaceHolders(r.Name, func(u *User) *User { return u })
}

// replaceHolders replaces each user that has the role with the result of next, which drops its cached rights.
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
