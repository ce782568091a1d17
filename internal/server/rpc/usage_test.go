package rpc

import "testing"

func TestAfterPrefix(t *testing.T) {
	t.Parallel()
	for prefix, want := range map[string]string{"": "", "a": "b", "/a/": "/a0", "a\xff\xff": "b", "\xff": "",
		"a\xfe": "a\xff"} {
		if got := prefixEnd(prefix); got != want {
			t.Errorf("after %q comes %q, want %q", prefix, got, want)
		}
	}
}
