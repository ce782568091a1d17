package node

import (
	"bytes"
	"errors"
	"log/slog"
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
	commands := newMachine(NewStateMachine[unexported, int, Entry[unexported, int]](nil))
	if err := commands.checkTypes(config); err == nil || !strings.Contains(err.Error(), "unexported.amount") {
		t.Errorf("a new member: %v", err)
	}
	results := newMachine(NewStateMachine[int, unexported, Entry[int, unexported]](nil))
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
