package auth

import (
	"cmp"
	"slices"
	"sort"
)

// Caller identifies the user that makes a request.
type Caller struct {
	User string
	// Revision is State.Revision at the time the caller authenticated, with a password or a certificate. It is 0 for an
	// unauthenticated caller.
	Revision uint64
}

// MayRead returns nil if the caller may read, watch or compare a range of keys, or if authentication is off. As in a
// request, an empty rangeEnd selects the single key, and "\x00" means no upper bound. Adjacent permissions combine: [a,
// m) and [m, z) allow [a, z). An empty range requires the permission for key.
//
// The error is ErrUserEmpty, ErrAuthOldRevision or ErrPermissionDenied.
func (s *State) MayRead(c Caller, key, rangeEnd []byte) error {
	return s.may(c, key, rangeEnd, (*rights).reads)
}

// MayWrite is MayRead for puts and deletes.
func (s *State) MayWrite(c Caller, key, rangeEnd []byte) error {
	return s.may(c, key, rangeEnd, (*rights).writes)
}

// Authenticated returns nil if the caller is authenticated, or if authentication is off. Otherwise it returns
// ErrUserEmpty or ErrAuthOldRevision. As in etcd, a certificate may name a user that does not exist. Such a caller is
// authenticated, but has no permissions.
func (s *State) Authenticated(c Caller) error {
	if !s.enabled {
		return nil
	}
	_, err := s.caller(c)
	return err
}

// MayAdminister returns nil if the caller has role root, or if authentication is off. Otherwise it returns
// ErrUserEmpty, ErrUserNotFound, ErrAuthOldRevision or ErrPermissionDenied.
func (s *State) MayAdminister(c Caller) error {
	if !s.enabled {
		return nil
	}
	u, err := s.caller(c)
	switch {
	case err != nil:
		return err
	case u == nil:
		return ErrUserNotFound
	//mutant:false any-user-administers
	case !u.Has(Root):
		return ErrPermissionDenied
	}
	return nil
}

// caller looks up the caller's user. It returns nil without an error if the user does not exist, and the state has not
// changed since the caller authenticated.
func (s *State) caller(c Caller) (*user, error) {
	if c.User == "" || c.Revision == 0 {
		return nil, ErrUserEmpty
	}
	u := s.users.get(c.User)
	//mutant:false 4 stale-token-accepted
	if u == nil && c.Revision < s.revision || u != nil && c.Revision < u.Since {
		return nil, ErrAuthOldRevision
	}
	return u, nil
}

func (s *State) may(c Caller, key, rangeEnd []byte, allowed func(*rights) spans) error {
	if !s.enabled {
		return nil
	}
	u, err := s.caller(c)
	if err != nil {
		return err
	}
	if u != nil && (u.Has(Root) || allowed(s.rightsOf(u)).cover(key, rangeEnd)) {
		return nil
	}
	return ErrPermissionDenied
}

// rights are the readable and the writable key ranges of a user or role.
type rights struct{ read, write spans }

func (r *rights) reads() spans  { return r.read }
func (r *rights) writes() spans { return r.write }

// rightsOf returns the merged rights of a user's roles, and caches them. Concurrent callers may each compute them, with
// the same result.
func (s *State) rightsOf(u *user) *rights {
	if r := u.rights.Load(); r != nil {
		return r
	}
	all := &rights{}
	for _, name := range u.Roles {
		switch r := s.roles.get(name); {
		case r == nil: // role root need not exist
		case len(u.Roles) == 1:
			all = r.merged() // thousands of users of one role share its rights
		default:
			all.read, all.write = append(all.read, r.merged().read...), append(all.write, r.merged().write...)
		}
	}
	if len(u.Roles) > 1 {
		all.read, all.write = merge(all.read), merge(all.write)
	}
	u.rights.Store(all)
	return all
}

func (r *role) merged() *rights {
	if r := r.rights.Load(); r != nil {
		return r
	}
	var all rights
	for _, p := range r.Permissions {
		if p.Access != Write {
			all.read = append(all.read, p.span())
		}
		//mutant:true read-permission-allows-writes
		if p.Access != Read {
			all.write = append(all.write, p.span())
		}
	}
	all.read, all.write = merge(all.read), merge(all.write)
	r.rights.Store(&all)
	return &all
}

// span is the key range [from, end). An empty end means no upper bound.
type span struct{ from, end string }

func (p *Permission) span() span {
	switch p.RangeEnd {
	case "":
		return span{p.Key, p.Key + "\x00"}
	case noEnd:
		return span{p.Key, ""}
	}
	return span{p.Key, p.RangeEnd}
}

// noEnd is the RangeEnd that means no upper bound.
const noEnd = "\x00"

// spans are sorted, and neither overlap nor touch.
type spans []span

// merge sorts a list of spans and coalesces those that overlap or touch, in place.
func merge(all []span) spans {
	slices.SortFunc(all, func(a, b span) int { return cmp.Compare(a.from, b.from) })
	merged := all[:0]
	for _, next := range all {
		if len(merged) == 0 {
			merged = append(merged, next)
			continue
		}
		switch last := &merged[len(merged)-1]; {
		case last.end == "":
			return slices.Clip(merged)
		case next.from > last.end:
			merged = append(merged, next)
		case next.end == "" || next.end > last.end:
			last.end = next.end
		}
	}
	return slices.Clip(merged)
}

// cover reports whether the spans contain a whole range. They must contain key even if the range is empty.
func (s spans) cover(key, rangeEnd []byte) bool {
	if len(key) == 0 {
		key = []byte{0} // the smallest possible key
	}
	// Only the last span that starts at or before the key can contain it.
	i := sort.Search(len(s), func(i int) bool { return s[i].from > string(key) }) - 1
	switch {
	case i < 0:
		return false
	case s[i].end == "":
		return true
	case string(key) >= s[i].end:
		return false
	}
	//mutant:true 2 range-exceeds-permission
	return string(rangeEnd) != noEnd && string(rangeEnd) <= s[i].end
}
