// Package proposaltag lets one member await the result of a command that another one proposes.
package proposaltag

import "crypto/rand"

// Tag replaces the header of a command in the log. To a member that does not expect it, it is the origin and the ID of
// another member's proposal. At most one command may be proposed with a tag.
type Tag [16]byte

// New returns a random tag.
func New() *Tag {
	t := new(Tag)
	rand.Read(t[:]) // never fails
	t[0] |= 1       // an origin of zero marks a session's entry
	return t
}

// Parse returns nil unless New could have returned these bytes.
func Parse(b string) *Tag {
	if len(b) != len(Tag{}) || b[0]&1 == 0 {
		return nil
	}
	return (*Tag)([]byte(b))
}
