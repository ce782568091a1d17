package auth

import (
	"cmp"
	"slices"
	"sort"
	"sync"
	"sync/atomic"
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
func (s *State) caller(c Caller) (*User, error) {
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
	if u != nil && (u.Has(Root) || s.covers(u, key, rangeEnd, allowed)) {
		return nil
	}
	return ErrPermissionDenied
}

// covers reports whether the roles of a user together allow a whole range, and its key even if the range is empty.
func (s *State) covers(u *User, key, rangeEnd []byte, allowed func(*rights) spans) bool {
	if len(key) == 0 {
		key = []byte{0} // the smallest possible key
	}
	if merged := s.merged.get(u); merged != nil {
		found, ok := allowed(merged).find(key)
		return ok && found.reaches(rangeEnd)
	}
	covered, searches := s.searchRoles(u, key, rangeEnd, allowed)
	if searches > searchesBeforeMerge {
		s.mergeRoles(u)
	}
	return covered
}

// searchRoles searches the roles in turn for a span that contains the first key that is not covered yet.
func (s *State) searchRoles(u *User, key, rangeEnd []byte, allowed func(*rights) spans) (covered bool, searches int) {
	var buffer []byte
	// Spans of one role do not touch, so the role that has covered the last part cannot cover the next.
	for untried := len(u.Roles); untried > 0; untried-- {
		r := s.roles.get(u.Roles[searches%len(u.Roles)])
		searches++
		found, ok := allowed(r.merged()).find(key)
		if !ok {
			continue
		}
		if found.reaches(rangeEnd) {
			return true, searches
		}
		buffer = append(buffer[:0], found.end...)
		key, untried = buffer, len(u.Roles)
	}
	return false, searches
}

const (
	// searchesBeforeMerge is the cost of a check beyond which a user's roles are merged.
	searchesBeforeMerge = 8
	// mergedBytesMax bounds mergedRights. The checks of further users search their roles.
	mergedBytesMax = 4 << 20
	// mergedUserBytes and spanBytes are the memory of a user and of a span in it.
	mergedUserBytes, spanBytes = 192, 32
)

// mergedRights caches the union of the roles of users whose checks take many searches. It belongs to one State.
type mergedRights struct {
	bytes  atomic.Int64
	byUser sync.Map // *User -> *rights
}

func (m *mergedRights) get(u *User) *rights {
	if m.bytes.Load() == 0 {
		return nil
	}
	found, _ := m.byUser.Load(u)
	r, _ := found.(*rights)
	return r
}

// mergeRoles adds a user to the cache, if it fits.
func (s *State) mergeRoles(u *User) {
	reads, writes := 0, 0
	for _, name := range u.Roles {
		r := s.roles.get(name).merged()
		reads += len(r.read)
		writes += len(r.write)
	}
	bytes := mergedUserBytes + int64(reads+writes)*spanBytes
	total := s.merged.bytes.Add(bytes)
	if total > mergedBytesMax {
		s.merged.bytes.Add(-bytes)
		return
	}
	read, write := make([]span, 0, reads), make([]span, 0, writes)
	for _, name := range u.Roles {
		r := s.roles.get(name).merged()
		read, write = append(read, r.read...), append(write, r.write...)
	}
	_, isDuplicate := s.merged.byUser.LoadOrStore(u, &rights{merge(read), merge(write)})
	if isDuplicate {
		s.merged.bytes.Add(-bytes)
	}
}

// rights are the readable and the writable key ranges of a user or role.
type rights struct{ read, write spans }

func (r *rights) reads() spans  { return r.read }
func (r *rights) writes() spans { return r.write }

var noRights rights

// merged returns the rights of a role, and caches them. r is nil for a role that does not exist.
func (r *role) merged() *rights {
	if r == nil {
		return &noRights
	}
	if r := r.rights.Load(); r != nil {
		return r
	}
	var all rights
	for _, p := range r.Permissions {
		keys := p.span()
		if p.Access != Write {
			all.read = append(all.read, keys)
		}
		//mutant:true read-permission-allows-writes
		if p.Access != Read {
			all.write = append(all.write, keys)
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

// find returns the span that contains a key.
func (s spans) find(key []byte) (span, bool) {
	// Only the last span that starts at or before the key can contain it.
	i := sort.Search(len(s), func(i int) bool { return s[i].from > string(key) }) - 1
	if i < 0 {
		return span{}, false
	}
	return s[i], s[i].end == "" || string(key) < s[i].end
}

// reaches reports whether a span extends to the end of a range whose first key it contains.
func (s span) reaches(rangeEnd []byte) bool {
	if s.end == "" {
		return true
	}
	//mutant:true 2 range-exceeds-permission
	return string(rangeEnd) != noEnd && string(rangeEnd) <= s.end
}
