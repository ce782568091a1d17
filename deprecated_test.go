package balsa

import (
	"context"
	"io"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/host"
	"github.com/balsa-raft/balsa/transport"
)

// The released methods of the generic types, which .ci/api cannot compare through their aliases.
type (
	releasedCoded interface {
		Codecs() (Codec[string], Codec[int])
	}
	releasedVersioned interface {
		CommandVersion() int
		VersionOf(string) int
	}
	releasedPending interface {
		Done() <-chan struct{}
		Wait(context.Context) (Result[int], error)
	}
	releasedTicket interface {
		Propose(context.Context) (Result[int], error)
		Release()
		Serial() uint64
	}
)

var (
	_ releasedCoded     = Coded[string, int](releasedCoded(nil))
	_ releasedVersioned = Versioned[string](releasedVersioned(nil))
	_ releasedPending   = (*Pending[int])(nil)
	_ releasedTicket    = (*Ticket[string, int])(nil)
)

func TestDeprecatedValues(t *testing.T) {
	for _, pair := range [][2]any{
		{ErrAnswerLost, host.ErrAnswerLost},
		{ErrBegunTwice, host.ErrBegunTwice},
		{ErrFolderInUse, host.ErrFolderInUse},
		{ErrNoConversation, transport.ErrNoConversation},
		{ErrNotUnderstood, ErrUnsupportedVersion},
		{ErrReplaced, host.ErrReplaced},
		{ErrStateElsewhere, host.ErrStateElsewhere},
		{EventNow, EventKind(0)},
		{AtLeast(7), MinIndex(7)},
		{AtMostOld(time.Second), MaxStaleness(time.Second)},
	} {
		if pair[0] != pair[1] {
			t.Errorf("got %v, want %v", pair[0], pair[1])
		}
	}
}

// TestDeprecatedLookups: the deprecated lookup functions keep working.
func TestDeprecatedLookups(t *testing.T) {
	ctx, dir := t.Context(), t.TempDir()
	n, err := Open(ctx, Config{Dir: dir, ID: 26, Members: []Member{{ID: 26, Address: "127.0.0.1:0"}}}, nothing{})
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close()
	for name, find := range map[string]func() (Place, error){
		"FindPlace":        func() (Place, error) { return FindPlace(ctx, n.Address(), "") },
		"FindMember":       func() (Place, error) { return FindMember(ctx, n.Address(), 26) },
		"Config.FindPlace": func() (Place, error) { return Config{}.FindPlace(ctx, n.Address(), "") },
		"TLS.FindPlace":    func() (Place, error) { return (*TLS)(nil).FindPlace(ctx, n.Address(), "") },
		"TLS.FindMember":   func() (Place, error) { return (*TLS)(nil).FindMember(ctx, n.Address(), 26) },
	} {
		if p, err := find(); err != nil || p.Member != 26 || p.Cluster != n.Status().Cluster {
			t.Errorf("%s returns %+v, %v", name, p, err)
		}
	}
}

// TestDeprecatedCalls takes a member from a restore to an offline read, by the deprecated names.
func TestDeprecatedCalls(t *testing.T) {
	ctx := t.Context()
	config := Config{Dir: t.TempDir(), ID: 26, Listen: "127.0.0.1:0",
		Members: []Member{{ID: 26, Address: "127.0.0.1:1"}}}
	if err := RestoreFolder(config, State{Index: 40, Write: func(io.Writer) error { return nil }}); err != nil {
		t.Fatal(err)
	}
	n, err := Open(ctx, config, nothing{})
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close()
	if _, term, err := n.Lead(ctx); err != nil || term == 0 {
		t.Errorf("Lead returns term %d, %v", term, err)
	}
	if _, err := n.Read(ctx, Monotonic); err != nil || n.Behind() != nil {
		t.Errorf("Read returns %v, and Behind %v", err, n.Behind())
	}
	if err := n.Transfer(ctx, 27); err == nil {
		t.Error("Transfer to an unknown member succeeds")
	}
	if err := n.Close(); err != nil {
		t.Fatal(err)
	}
	if _, id, err := FolderOwner(config.Dir); err != nil || id != 26 {
		t.Errorf("FolderOwner returns %v, %v", id, err)
	}
	if f, err := ReadFolder(config); err != nil || f.LastIndex <= 40 {
		t.Errorf("ReadFolder returns %+v, %v", f, err)
	}
	if f, err := LoadFolder(config, nothing{}); err != nil || f.LastIndex <= 40 {
		t.Errorf("LoadFolder returns %+v, %v", f, err)
	}
}
