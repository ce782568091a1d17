package client

import "testing"

// TestBytesText has what etcdctl prints, which rounds to a tenth first, and then a half to the even number.
func TestBytesText(t *testing.T) {
	for n, want := range map[int64]string{
		-1: "-1 B", 0: "0 B", 999: "999 B", 1000: "1.0 kB", 9_960: "10 kB", 999_700: "1000 kB",
		61_460_000_000: "62 GB", 62_520_000_000: "62 GB", 62_560_000_000: "63 GB",
	} {
		if got := BytesText(n); got != want {
			t.Errorf("%d bytes are %q, want %q", n, got, want)
		}
	}
}
