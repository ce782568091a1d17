package hashicorp

import (
	"bytes"
	"testing"
)

func FuzzLogCodec(f *testing.F) {
	f.Add([]byte("\x01\x0012345678\x01\x00\x00\x00xdata"))
	f.Add([]byte("\x01\x0012345678\xff\xff\xff\xff"))
	f.Fuzz(func(t *testing.T, b []byte) {
		if l, err := (logCodec{}).Decode(b); err == nil {
			if again, _ := (logCodec{}).Append(nil, l); !bytes.Equal(again, b) {
				t.Fatalf("%x became %x", b, again)
			}
		}
	})
}
