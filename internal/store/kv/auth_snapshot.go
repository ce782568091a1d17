package kv

import (
	"bytes"
	"encoding/binary"

	"github.com/balsa-raft/balsa/internal/store/auth"
)

// Users and roles have the same encoding in commands, snapshots and notes. A snapshot has all of them in its auth
// block. The disk has one note for each, so that a change writes little.

const (
	changeNoPassword uint64 = 1 << iota
	changeHash
	changePermission
	changeKey
	changeFlags = iota
)

const (
	authEnabled uint64 = 1 << iota
	authTokenKey
	authFlags = iota
)

const (
	userNoPassword uint64 = 1 << iota
	userFlags             = iota
)

func appendCaller(b []byte, c *auth.Caller) []byte {
	return binary.AppendUvarint(appendString(b, c.User), c.Revision)
}

func (d *decoder) caller() *auth.Caller {
	return &auth.Caller{User: string(d.bytes()), Revision: d.uvarint()}
}

func appendChange(b []byte, c *auth.Change) []byte {
	permission := c.Permission != auth.Permission{}
	b = append(b, byte(c.Op))
	b = binary.AppendUvarint(b, flag(c.NoPassword, changeNoPassword)|flag(len(c.Hash) > 0, changeHash)|
		flag(permission, changePermission)|flag(len(c.Key) > 0, changeKey))
	b = appendString(appendString(b, c.User), c.Role)
	b = appendNonEmpty(b, c.Hash)
	if permission {
		b = appendPermission(b, &c.Permission)
	}
	return appendNonEmpty(b, c.Key)
}

func (d *decoder) change() *auth.Change {
	c := &auth.Change{Op: auth.Op(d.byte())}
	if d.err == nil && !c.Op.Known() {
		d.fail("auth operation %d is unknown: a newer member wrote it; upgrade this one", c.Op)
	}
	flags := d.flags(changeFlags)
	c.NoPassword = flags&changeNoPassword != 0
	c.User, c.Role = string(d.bytes()), string(d.bytes())
	if flags&changeHash != 0 {
		c.Hash = bytes.Clone(d.bytes()) // the store retains it, and must not retain the whole buffer
	}
	if flags&changePermission != 0 {
		c.Permission = d.permission()
	}
	if flags&changeKey != 0 {
		c.Key = bytes.Clone(d.bytes())
	}
	return c
}

func appendPermission(b []byte, p *auth.Permission) []byte {
	return binary.AppendVarint(appendString(appendString(b, p.Key), p.RangeEnd), int64(p.Access))
}

func (d *decoder) permission() auth.Permission {
	return auth.Permission{Key: string(d.bytes()), RangeEnd: string(d.bytes()), Access: auth.Access(d.int32())}
}

// appendAuth appends the auth revision, the flags and the token key, but no users or roles.
func appendAuth(b []byte, a *auth.State) []byte {
	b = binary.AppendUvarint(b, a.Revision())
	b = binary.AppendUvarint(b, flag(a.Enabled(), authEnabled)|flag(len(a.TokenKey()) > 0, authTokenKey))
	return appendNonEmpty(b, a.TokenKey())
}

func (d *decoder) auth(p *auth.Parts) {
	p.Revision = d.uvarint()
	flags := d.flags(authFlags)
	p.Enabled = flags&authEnabled != 0
	if flags&authTokenKey != 0 {
		p.TokenKey = bytes.Clone(d.bytes())
	}
	if d.err == nil && p.Revision > numberMax {
		d.fail("auth revision %d is out of range", p.Revision)
	}
}

// appendUser appends a user without the name.
func appendUser(b []byte, u *auth.User) []byte {
	b = binary.AppendUvarint(b, flag(u.NoPassword, userNoPassword))
	b = binary.AppendUvarint(appendBytes(b, u.Hash), u.Since)
	return appendURLs(b, u.Roles)
}

func (d *decoder) user(name string) auth.User {
	flags := d.flags(userFlags)
	return auth.User{
		Name: name, NoPassword: flags&userNoPassword != 0,
		Hash: bytes.Clone(d.bytes()), Since: d.uvarint(), Roles: d.urls(),
	}
}

// appendRole appends a role without the name.
func appendRole(b []byte, r *auth.Role) []byte {
	b = binary.AppendUvarint(b, uint64(len(r.Permissions)))
	for i := range r.Permissions {
		b = appendPermission(b, &r.Permissions[i])
	}
	return b
}

func (d *decoder) role(name string) auth.Role {
	r := auth.Role{Name: name}
	if n := d.count(3); n > 0 {
		r.Permissions = make([]auth.Permission, n)
		for i := range r.Permissions {
			r.Permissions[i] = d.permission()
		}
	}
	return r
}

// appendAuthBlock appends the payload of the auth block.
func appendAuthBlock(b []byte, a *auth.State) []byte {
	b = appendAuth(b, a)
	roles, users := a.Roles(), a.Users()
	b = binary.AppendUvarint(b, uint64(len(roles)))
	for i := range roles {
		b = appendRole(appendString(b, roles[i].Name), &roles[i])
	}
	b = binary.AppendUvarint(b, uint64(len(users)))
	for i := range users {
		b = appendUser(appendString(b, users[i].Name), &users[i])
	}
	return b
}

// authBlock reads the auth block.
func (l *snapshotLoader) authBlock(d *decoder) {
	payload := d.rest
	var p auth.Parts
	d.auth(&p)
	for range d.count(2) {
		p.Roles = append(p.Roles, d.role(string(d.bytes())))
	}
	for range d.count(5) {
		p.Users = append(p.Users, d.user(string(d.bytes())))
	}
	if d.err != nil {
		return
	}
	if l.auth, d.err = auth.Restore(p); d.err != nil {
		return
	}
	if written := appendAuthBlock(nil, l.auth); !bytes.Equal(written, payload[:len(payload)-len(d.rest)]) {
		d.fail("users and roles are out of order or duplicated")
	}
}
