package arena

import (
	"bytes"
	"errors"
	"runtime"
	"testing"
)

func encode(t *testing.T, a *Arena, reserved int, content []byte) []byte {
	t.Helper()
	b, err := a.Encode(reserved, func(b []byte) ([]byte, error) { return append(b, content...), nil })
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// TestArena: commands of all sizes do not overlap, and start with zeros whatever was written before.
func TestArena(t *testing.T) {
	a := &Arena{}
	var got, want [][]byte
	for i := range 3000 {
		reserved, size := 8+32*(i%2), i%300
		if i%100 == 0 {
			size = i * 30
		}
		failure := errors.New("half-way")
		_, err := a.Encode(0, func(b []byte) ([]byte, error) { return append(b, "left behind"...), failure })
		if err != failure {
			t.Fatalf("the error is %v", err)
		}
		content := bytes.Repeat([]byte{byte(i)}, size)
		got = append(got, encode(t, a, reserved, content))
		want = append(want, append(make([]byte, reserved), content...))
	}
	for i := range got {
		if extended := append(got[i], "behind it"...); !bytes.HasPrefix(extended, want[i]) {
			t.Fatalf("command %d is %x", i, got[i])
		}
	}
}

func liveBytes() int {
	var m runtime.MemStats
	runtime.GC()
	runtime.GC()
	runtime.ReadMemStats(&m)
	return int(m.HeapAlloc)
}

// TestCommandsKeepLittleAlive: neither collections nor a busy group between two commands cost a block for each.
func TestCommandsKeepLittleAlive(t *testing.T) {
	const count = 100
	idle, busy, before := &Arena{}, &Arena{}, liveBytes()
	var kept [][]byte
	for range count {
		kept = append(kept, encode(t, idle, 8, []byte{1}))
		for range 40 {
			encode(t, busy, 8, make([]byte, 1000))
		}
		runtime.GC()
		runtime.GC()
	}
	if grown := liveBytes() - before; grown > count*lastBlockBytes/10 {
		t.Errorf("%d commands of 9 bytes keep %d bytes alive", len(kept), grown)
	}
	runtime.KeepAlive(kept)
}
