package auth

import (
	"fmt"
	"slices"
)

// Parts is the exported content of a State.
type Parts struct {
	Revision uint64
	Enabled  bool
	TokenKey []byte
	Users    []User
	Roles    []Role
}

// Parts returns the content of the state, with users and roles sorted by name.
func (s *State) Parts() Parts { return Parts{s.revision, s.enabled, s.tokenKey, s.Users(), s.Roles()} }

// Restore builds a State from its parts, which need not be sorted. It also accepts etcd's data, where a role may have
// two permissions for one range, and merges those.
//
// It fails for a revision of 0, and for names and permissions that no Change could have produced. A user may have a
// role that does not exist: that role grants nothing until it is created.
func Restore(p Parts) (*State, error) {
	s := &State{revision: p.Revision, enabled: p.Enabled, merged: &mergedRights{}}
	if len(p.TokenKey) > 0 {
		s.tokenKey = p.TokenKey
	}
	if p.Revision == 0 || len(p.TokenKey) > tokenKeyBytesMax {
		return nil, fmt.Errorf("auth: invalid revision %d with a key of %d bytes", p.Revision, len(p.TokenKey))
	}
	for _, r := range p.Roles {
		if err := r.restore(); err != nil {
			return nil, err
		}
		if s.roles.get(r.Name) != nil {
			return nil, fmt.Errorf("auth: duplicate role %q", r.Name)
		}
		s.setRole(r.Name, &r)
	}
	for _, u := range p.Users {
		if err := u.restore(p.Revision); err != nil {
			return nil, err
		}
		if s.users.get(u.Name) != nil {
			return nil, fmt.Errorf("auth: duplicate user %q", u.Name)
		}
		s.setUser(u.Name, &u)
	}
	return s, nil
}

func (r *Role) restore() error {
	if r.Name == "" || !validName(r.Name) {
		return fmt.Errorf("auth: role %.100q: %w", r.Name, ErrInvalidName)
	}
	all := slices.Clone(r.Permissions)
	slices.SortStableFunc(all, Permission.compare)
	r.Permissions = all[:0]
	for _, p := range all {
		if !p.Valid() {
			return fmt.Errorf("auth: role %.100q: invalid permission for [%.100q, %.100q), access %d",
				r.Name, p.Key, p.RangeEnd, p.Access)
		}
		if last := len(r.Permissions) - 1; last >= 0 && r.Permissions[last].compare(p) == 0 {
			if r.Permissions[last].Access != p.Access {
				r.Permissions[last].Access = ReadWrite
			}
			continue
		}
		r.Permissions = append(r.Permissions, p)
	}
	return nil
}

func (u *User) restore(revision uint64) error {
	switch {
	case u.Name == "" || !validName(u.Name):
		return fmt.Errorf("auth: user %.100q: %w", u.Name, ErrInvalidName)
	case u.Since > revision:
		return fmt.Errorf("auth: user %.100q has revision %d, ahead of the auth revision %d", u.Name, u.Since, revision)
	}
	for _, role := range u.Roles {
		if role == "" || !validName(role) {
			return fmt.Errorf("auth: user %.100q has role %.100q: %w", u.Name, role, ErrInvalidName)
		}
	}
	u.Roles = slices.Compact(slices.Sorted(slices.Values(u.Roles)))
	*u = u.withHash(u.Hash)
	return nil
}
