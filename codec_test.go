package balsa

import (
	"strconv"
	"testing"
)

// hex writes commands in base 16.
type hex struct{}

func (hex) Append(b []byte, c int) ([]byte, error) { return strconv.AppendInt(b, int64(c), 16), nil }
func (hex) Decode(b []byte) (int, error) {
	c, err := strconv.ParseInt(string(b), 16, 64)
	return int(c), err
}

// coded has a custom codec for commands, and none for results.
type coded struct{ inMemory }

func (*coded) Codecs() (Codec[int], Codec[string]) { return hex{}, nil }

// wrongCoded and wrongVersioned have the methods of optional interfaces, with the wrong command type.
type (
	wrongCoded     struct{ inMemory }
	wrongVersioned struct{ inMemory }
)

func (*wrongCoded) Codecs() (Codec[string], Codec[string])   { return nil, nil }
func (*wrongVersioned) CommandVersion() int                  { return 2 }
func (*wrongVersioned) VersionOf(command string) (level int) { return 2 }

// TestCoded: a state machine's own codec is used, and a method that would never be called is an error.
func TestCoded(t *testing.T) {
	m, err := adapt(&coded{})
	if err != nil {
		t.Fatal(err)
	}
	if b, err := m.Commands.Append(nil, 255); string(b) != "ff" || err != nil {
		t.Errorf("255 is written as %q, %v", b, err)
	}
	if b, err := m.Results.Append(nil, "a"); string(b) != "a" || err != nil {
		t.Errorf("the result is written as %q, %v", b, err)
	}
	for _, user := range []StateMachine[int, string]{&wrongCoded{}, &wrongVersioned{}} {
		if _, err := adapt(user); err == nil {
			t.Errorf("%T was accepted", user)
		}
	}
}
