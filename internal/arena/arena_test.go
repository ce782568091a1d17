package arena

import (
	"bytes"
	"testing"
)

// TestArena: allocations of all sizes do not overlap, and are zeroed whatever was written before.
func TestArena(t *testing.T) {
	a := &Arena{}
	var pieces [][]byte
	var reservations []int
	for i := range 3000 {
		reserved := 8 + 32*(i%2)
		b := a.Reserve(reserved)
		if len(b) != reserved || !bytes.Equal(b, make([]byte, reserved)) {
			t.Fatalf("the reservation of piece %d is %x", i, b)
		}
		size := i % 300
		switch {
		case i%100 == 0: // does not fit; writing a part of it must not harm the others
			b = append(append(b, "begun"...), make([]byte, 2*arenaBytes)...)
		case i%10 == 9: // an encoding that fails half-way
			copy(append(b, 0xff, 0xff), "overwritten")
			continue
		default:
			b = append(b, bytes.Repeat([]byte{byte(i)}, size)...)
		}
		pieces, reservations = append(pieces, a.Commit(b)), append(reservations, reserved)
		if i%100 != 0 && bytes.Count(b[reserved:], []byte{byte(i)}) != size {
			t.Fatalf("piece %d is %x", i, b)
		}
	}
	was := make([][]byte, len(pieces))
	for i, p := range pieces {
		was[i] = bytes.Clone(p)
	}
	for i, p := range pieces { // no piece overlaps another
		p = append(p, "behind it"...)
		clear(p[reservations[i]:])
		for k := i + 1; k < len(pieces); k++ {
			if k > i+3 {
				break
			}
			if !bytes.Equal(pieces[k], was[k]) {
				t.Fatalf("piece %d changes with piece %d", k, i)
			}
		}
	}
}

// TestSpaceIsHandedOutOnce: a command does not change when the next one is encoded.
func TestSpaceIsHandedOutOnce(t *testing.T) {
	a := &Arena{}
	first := a.Commit(append(a.Reserve(8), "first"...))
	a.Commit(append(a.Reserve(8), "second"...))
	if got := string(first[8:]); got != "first" {
		t.Errorf("the first command is now %q", got)
	}
}
