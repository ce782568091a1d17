package api_test

import (
	"encoding/json"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/dev/released"
	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
)

// recordIfFound records a directory, which must have a file that matches the pattern.
func recordIfFound(t *testing.T, name, dir, pattern string, want bankContent) {
	t.Helper()
	if len(orFatal(filepath.Glob(filepath.Join(dir, pattern)))(t)) == 0 {
		t.Fatalf("%s has no %s", name, pattern)
	}
	recordJSON(t, name+".json", want)
	released.RecordFolder(t, name, dir)
}

// TestReleasedSessionResults: an on-disk state machine applies no command again after a clean stop, so the results of
// its sessions are only in the file that the stop has written.
func TestReleasedSessionResults(t *testing.T) {
	long.Sweep(t)
	const name = "session-results"
	recordOrCheck(t, "0.8.0", func() {
		dir := t.TempDir()
		b := openFileBank(t, dir, false)
		want := fillBank(t, b, 100, false)
		if err := b.Close(); err != nil {
			t.Fatal(err)
		}
		recordIfFound(t, name, dir, "raft/session-results/*", want)
	}, func(t *testing.T, r released.Release) {
		expectAndWrite(t, openFileBank(t, r.Folder(t, name), false), releasedJSON[bankContent](t, r, name+".json"))
	})
}

// partialBank takes the position of a snapshot, and none of its balances.
type partialBank struct {
	*fileBank
	state fileBankState
}

func (b partialBank) Restore(io.Reader) error {
	text, _ := json.Marshal(b.state) // no field can fail
	return os.WriteFile(b.file, text, 0o600)
}

// TestReleasedUnreadSnapshot: a state machine that has left a snapshot unread is restored again, although it reports
// the snapshot's index.
func TestReleasedUnreadSnapshot(t *testing.T) {
	long.Sweep(t)
	const name = "unread"
	recordOrCheck(t, "0.8.0", func() {
		dir := t.TempDir()
		b := openFileBank(t, dir, false)
		last := orFatal(b.Propose(t.Context(), booking{strings.Repeat("long name ", 100), 100}))(t)
		orFatal(b.Compact(t.Context()))(t)
		want := bankContent{Balances: b.bank.all(), Members: b.members()}
		partial := partialBank{
			&fileBank{file: filepath.Join(dir, "bank.json"), bank: emptyBank()},
			fileBankState{map[string]int{}, last.Index, b.Status().Term},
		}
		if err := b.Close(); err != nil {
			t.Fatal(err)
		}
		if n, err := balsa.Open(t.Context(), soleMember(filepath.Join(dir, "raft")), partial); err == nil {
			n.Close()
			t.Fatal("Open accepts a partial restore")
		}
		recordIfFound(t, name, dir, "raft/snapshots/*.unread", want)
	}, func(t *testing.T, r released.Release) {
		expectAndWrite(t, openFileBank(t, r.Folder(t, name), false), releasedJSON[bankContent](t, r, name+".json"))
	})
}
