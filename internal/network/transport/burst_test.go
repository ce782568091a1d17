package transport

import "testing"

// TestBurstIsForgotten: a buffer that grew during a burst is not retained afterwards.
func TestBurstIsForgotten(t *testing.T) {
	var o outbox
	o.init(64<<20, 64<<20)
	o.put(entries(1, 2*keepBytes))
	batch, _ := o.take(nil)
	o.put(numbered(1))
	if _, ok := o.take(batch); !ok {
		t.Fatal("nothing to take")
	}
	if held := cap(o.buf); held > keepBytes {
		t.Errorf("%d bytes are held for nothing", held)
	}
}
