package access

import (
	"bytes"
	"slices"

	"github.com/balsa-raft/balsa/internal/store/auth"
)

const (
	keyBytes = 32 // the size of an HMAC-SHA256
	// keysMax bounds a keySet. Beyond it, the keys that sort last are dropped, and their clients log in again.
	keysMax = 16
)

// keySet is immutable.
type keySet struct {
	// period is the auth.State.TokenKey under which the keys are valid. Disabling authentication ends it.
	period []byte
	keys   [][]byte // sorted
}

func (s *keySet) isOf(a *auth.State) bool { return bytes.Equal(s.period, a.TokenKey()) }

// in returns s if it is valid in a, and otherwise an empty set that is.
func (s *keySet) in(a *auth.State) keySet {
	if s.isOf(a) {
		return *s
	}
	return keySet{period: a.TokenKey()}
}

func (s *keySet) equal(o *keySet) bool {
	return bytes.Equal(s.period, o.period) && slices.EqualFunc(s.keys, o.keys, bytes.Equal)
}

func (s *keySet) union(o *keySet) *keySet {
	keys := slices.Concat(s.keys, o.keys)
	slices.SortFunc(keys, bytes.Compare)
	keys = slices.CompactFunc(keys, bytes.Equal)
	return &keySet{s.period, keys[:min(len(keys), keysMax)]}
}

// encode returns the length of the period in one byte, the period, and the keys.
func (s *keySet) encode() []byte {
	return slices.Concat([]byte{byte(len(s.period))}, s.period, slices.Concat(s.keys...))
}

// decode returns nil unless b is a result of encode.
func decode(b []byte) *keySet {
	if len(b) == 0 || len(b) <= int(b[0]) {
		return nil
	}
	period, keys := b[1:][:b[0]], b[1:][b[0]:]
	if len(keys)%keyBytes != 0 || len(keys) > keysMax*keyBytes {
		return nil
	}
	return &keySet{period, slices.Collect(slices.Chunk(keys, keyBytes))}
}
