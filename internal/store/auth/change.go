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

// The memory that State.MemoryBytes adds to the size of each item. A permission includes its ranges in role.rights.
const (
	userOverhead       = 96
	roleOverhead       = 176
	heldRoleOverhead   = 80
	permissionOverhead = 64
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
	//mutant:skip revoked-permission-stays-cached
	next.merged = &mergedRights{}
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
	s.setUser(c.User, new(User{Name: c.User, NoPassword: c.NoPassword, Since: s.revision}.withHash(c.Hash)))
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
	u := *old
	i, has := slices.BinarySearch(u.Roles, c.Role)
	switch c.Op {
	case UserDelete:
		s.setUser(c.User, nil)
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
	s.setUser(u.Name, &u)
	return true, nil
}

// without returns a copy of the list without element i, or nil if the result is empty.
func without[E any](list []E, i int) []E { return append(append([]E(nil), list[:i]...), list[i+1:]...) }

func (s *State) addRole(name string) error {
	if s.roles.get(name) != nil {
		return ErrRoleAlreadyExist
	}
	s.setRole(name, &Role{Name: name})
	return nil
}

func (s *State) deleteRole(name string) error {
	if s.enabled && name == Root {
		return ErrInvalidAuthMgmt
	}
	if s.roles.get(name) == nil {
		return ErrRoleNotFound
	}
	s.setRole(name, nil)
	for holder := range s.holders.get(name).all() {
		u := *s.users.get(holder)
		i, _ := slices.BinarySearch(u.Roles, name)
		u.Roles = without(u.Roles, i)
		s.setUser(holder, &u)
	}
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
	s.setRole(r.Name, &r)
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

// setUser adds or replaces a user. nil deletes it.
func (s *State) setUser(name string, u *User) {
	var had, has []string
	if old := s.users.get(name); old != nil {
		had = old.Roles
		s.countUser(old, -1)
	}
	if u != nil {
		has = u.Roles
		s.countUser(u, 1)
	}
	s.users = s.users.with(name, u)
	for len(had) > 0 || len(has) > 0 {
		switch {
		case len(has) == 0 || len(had) > 0 && had[0] < has[0]:
			s.holders = s.holders.with(had[0], s.holders.get(had[0]).without(name))
			had = had[1:]
		case len(had) == 0 || has[0] < had[0]:
			s.holders = s.holders.with(has[0], s.holders.get(has[0]).with(name, name))
			has = has[1:]
		default:
			had, has = had[1:], has[1:]
		}
	}
}

// setRole adds or replaces a role. nil deletes it.
func (s *State) setRole(name string, r *Role) {
	if old := s.roles.get(name); old != nil {
		s.countRole(old.Role, -1)
	}
	if r == nil {
		s.roles = s.roles.without(name)
		return
	}
	s.countRole(r, 1)
	s.roles = s.roles.with(name, &role{Role: r})
}

// countUser adds a user to the totals, or with a sign of -1 subtracts it.
func (s *State) countUser(u *User, sign int) {
	bytes := entryBytes + len(u.Name) + len(u.Hash)
	for _, role := range u.Roles {
		bytes += len(role)
	}
	s.userCount += sign
	s.bytes += int64(sign * bytes)
	s.overhead += int64(sign * (userOverhead + len(u.Roles)*heldRoleOverhead))
}

// countRole is countUser for a role.
func (s *State) countRole(r *Role, sign int) {
	bytes, overhead := entryBytes+len(r.Name), roleOverhead
	for _, p := range r.Permissions {
		bytes += entryBytes + len(p.Key) + len(p.RangeEnd)
		overhead += permissionOverhead
		if p.RangeEnd == "" {
			overhead += len(p.Key) // the end of its span
		}
	}
	s.roleCount += sign
	s.bytes += int64(sign * bytes)
	s.overhead += int64(sign * overhead)
}
