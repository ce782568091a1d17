package session

import (
	"bytes"
	"encoding/hex"
	"testing"
)

var goldenMessages = map[string]Message{
	"02ac0207ae0202": {Key: Key{300, 7, 302}},
	"03ac0207ae0202": {Key: Key{300, 7, 302}, IsReply: true},
	"03ac0207ae0200": {Key: Key{300, 7, 302}, IsReply: true, Response: &Response{}},
	"03ac0207ae0201026f6b": {
		Key: Key{300, 7, 302}, IsReply: true, Response: &Response{state: responseKept, bytes: []byte("ok")},
	},
}

func TestGoldenMessages(t *testing.T) {
	for want, m := range goldenMessages {
		if got := hex.EncodeToString(m.Encode()); got != want {
			t.Errorf("%+v is encoded as %s, want %s", m, got, want)
		}
	}
}

// FuzzMessage covers records too: every message ends with one.
func FuzzMessage(f *testing.F) {
	for _, m := range goldenMessages {
		f.Add(m.Encode())
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		if m, ok := DecodeMessage(b); ok && !bytes.Equal(m.Encode(), b) {
			t.Errorf("%x is decoded as %+v, which is encoded as %x", b, m, m.Encode())
		}
	})
}

// TestRecover: only the response of the same entry replaces a lost one, and only if there is space for it.
func TestRecover(t *testing.T) {
	table := NewTable()
	table.Register(1, Limits{ResponseBytesMax: 16}.WithDefaults())
	_, lost := table.Admit(2, Tag{Session: 1, Serial: 1, Wanted: 1})
	lost.Lose()
	for serial := uint64(2); serial <= 9; serial++ {
		_, a := table.Admit(3, Tag{Session: 1, Serial: serial, Wanted: 1})
		a.Keep([]byte("xx"))
		table.Store(a)
	}
	key := table.Lost()[0]
	table.Recover(key, &Response{index: 2, state: responseKept, bytes: []byte("a")})
	table.Recover(key, &Response{index: 5})
	if !lost.Lost() || len(table.Lost()) != 1 {
		t.Fatalf("the response is %+v, and these are lost: %v", lost, table.Lost())
	}
	table.Recover(key, &Response{index: 2})
	if lost.Lost() {
		t.Error("the response was not recovered")
	}
}
