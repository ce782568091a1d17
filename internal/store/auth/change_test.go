package auth

import (
	"bytes"
	"testing"
)

// TestTokenKey: all members keep the first key, and disabling authentication invalidates all tokens.
func TestTokenKey(t *testing.T) {
	key := func(k string) Change { return Change{Op: SetTokenKey, Key: []byte(k)} }
	on := enabledState(t, nil, nil)
	s := mustChange(t, on, key("first"), key("second"))
	if string(s.TokenKey()) != "first" || s.Revision() != on.Revision() {
		t.Errorf("the key is %q at revision %d, after %d", s.TokenKey(), s.Revision(), on.Revision())
	}
	if s = mustChange(t, s, Change{Op: Disable}); s.TokenKey() != nil {
		t.Errorf("with authentication off the key is %q", s.TokenKey())
	}
	if s = mustChange(t, s, key("third"), Change{Op: Enable}); string(s.TokenKey()) != "third" {
		t.Errorf("with authentication on again the key is %q", s.TokenKey())
	}
	for _, bad := range [][]byte{nil, bytes.Repeat([]byte{1}, tokenKeyBytesMax+1)} { // no snapshot could hold it
		if _, err := on.Change(&Change{Op: SetTokenKey, Key: bad}); err != ErrInvalidChange {
			t.Errorf("a key of %d bytes: %v", len(bad), err)
		}
	}
}
