package main

// ofAuth are what can go wrong when users and roles change.
var ofAuth = []mutant{
	{"key-survives-disable", "auth/change.go",
		`s.enabled, s.tokenKey = false, nil`, `s.enabled = false`,
		"old tokens are valid again after authentication was turned off and on"},
	{"second-key-replaces-the-first", "auth/change.go",
		`	if s.tokenKey != nil {
		return false
	}
`, ``,
		"tokens that one member has just issued are rejected"},
	{"key-of-any-length", "auth/change.go",
		` || len(c.Key) > tokenKeyBytesMax`, ``,
		"a snapshot is written that no member can read"},
	{"deleted-role-is-still-counted", "auth/change.go",
		`		s.bytes -= int64(len(name))
`, ``,
		"a restored member accepts a change that the others reject as too large"},
	{"revoked-permission-is-cached", "auth/change.go",
		`	s.replaceHolders(r.Name, func(u *User) *User { return u })
`, ``,
		"a user keeps a permission that was revoked"},
}
