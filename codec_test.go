package balsa

import (
	"bytes"
	"errors"
	"log/slog"
	"strconv"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/vfs/memfs"
)

var _ = unexported{amount: 1} // only reflection reads the field, so staticcheck would report it

type unexported struct {
	Key    string
	amount int
}

// TestOpenRejectsLoss: a new member rejects a type that loses data, and names the field. A member with existing data
// only logs a warning.
func TestOpenRejectsLoss(t *testing.T) {
	var log bytes.Buffer
	config := Config{Dir: "data", FS: memfs.New(), Logger: slog.New(slog.NewTextHandler(&log, nil))}
	commands, err := newMachine[unexported, int](nil)
	if err != nil {
		t.Fatal(err)
	}
	if err := commands.checkTypes(config); err == nil || !strings.Contains(err.Error(), "unexported.amount") {
		t.Errorf("a new member: %v", err)
	}
	results, _ := newMachine[int, unexported](nil)
	if err := results.checkTypes(config); err != nil {
		t.Errorf("results that no session stores: %v", err)
	}
	if err := results.checkResults(config.Logger); err == nil || !strings.Contains(err.Error(), "unexported.amount") {
		t.Errorf("a session of a new member: %v", err)
	}
	config.Join = 7
	if err := commands.checkTypes(config); err != nil || !strings.Contains(log.String(), "unexported.amount") {
		t.Errorf("a member that joins: %v; the log: %s", err, &log)
	}
	if err := errors.Join(results.checkTypes(config), results.checkResults(config.Logger)); err != nil {
		t.Errorf("a session of a member that joins: %v", err)
	}
}

// hex writes commands in base 16.
type hex struct{}

func (hex) Append(b []byte, c int) ([]byte, error) { return strconv.AppendInt(b, int64(c), 16), nil }
func (hex) Decode(b []byte) (int, error) {
	c, err := strconv.ParseInt(string(b), 16, 64)
	return int(c), err
}

// coded has a custom codec for commands, and none for results.
type coded struct{ earlyExit }

func (*coded) Codecs() (Codec[int], Codec[string]) { return hex{}, nil }

// wrongCoded and wrongVersioned have the methods of optional interfaces, with the wrong command type.
type (
	wrongCoded     struct{ earlyExit }
	wrongVersioned struct{ earlyExit }
)

func (*wrongCoded) Codecs() (Codec[string], Codec[string])   { return nil, nil }
func (*wrongVersioned) CommandVersion() int                  { return 2 }
func (*wrongVersioned) VersionOf(command string) (level int) { return 2 }

// TestCoded: a state machine's own codec is used, and a method that would never be called is an error.
func TestCoded(t *testing.T) {
	m, err := newMachine(&coded{})
	if err != nil {
		t.Fatal(err)
	}
	if b, err := m.codec.Append(nil, 255); string(b) != "ff" || err != nil {
		t.Errorf("255 is written as %q, %v", b, err)
	}
	if b, err := m.results.Append(nil, "a"); string(b) != "a" || err != nil {
		t.Errorf("the result is written as %q, %v", b, err)
	}
	for _, user := range []StateMachine[int, string]{&wrongCoded{}, &wrongVersioned{}} {
		if _, err := newMachine(user); err == nil {
			t.Errorf("%T was accepted", user)
		}
	}
}
