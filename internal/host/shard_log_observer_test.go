package host

import (
	"fmt"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/raft"
)

type printingObserver struct{ strings.Builder }

func (p *printingObserver) Preview([]byte)                {}
func (p *printingObserver) Truncate(i raft.Index)         { fmt.Fprintf(p, "truncate %d;", i) }
func (p *printingObserver) Append(i raft.Index, c []byte) { fmt.Fprintf(p, "%d=%s;", i, c) }
func (p *printingObserver) Advance(_, _ raft.Index)       {}

func TestLogObserverFollowsSaves(t *testing.T) {
	entries := []raft.Entry{
		{Index: 5, Type: raft.EntryCommand, Data: []byte(strings.Repeat("h", HeaderBytes) + "put")},
		{Index: 6, Type: raft.EntryCommand, Data: make([]byte, 2*HeaderBytes)}, // of a session
		{Index: 7, Type: raft.EntryConfiguration, Data: make([]byte, 2*HeaderBytes)},
	}
	for want, save := range map[string]raft.Save{
		"":                     {},
		"truncate 1;":          {Reset: true, First: 9},
		"truncate 5;5=put;7=;": {Entries: entries},
	} {
		var got printingObserver
		(&logObserver{LogObserver: &got}).reportSave(&save)
		if got.String() != want {
			t.Errorf("got %q, want %q", got.String(), want)
		}
	}
}
