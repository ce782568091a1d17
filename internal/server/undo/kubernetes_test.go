package undo

import "testing"

func FuzzIsTerminating(f *testing.F) {
	f.Add([]byte("k8s\x00\x12\x06\x0a\x04\x4a\x02\x08\x01"))
	f.Fuzz(func(t *testing.T, value []byte) {
		if isTerminating(value) && len(value) < 10 {
			t.Errorf("%q is too short for a timestamp", value)
		}
	})
}
