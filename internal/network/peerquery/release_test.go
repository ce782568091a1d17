package peerquery

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/base/buildinfo"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/raft"
)

// phases responds to each query with its next Peer, and to all further ones with its last.
type phases []Peer

func (p *phases) Ask(_ context.Context, _, form string) (wire.HelloReply, error) {
	peer := (*p)[0]
	if len(*p) > 1 {
		*p = (*p)[1:]
	}
	return peer(form)
}

// oldRelease takes releaseForm for an address. index is that of its configuration.
func oldRelease(self raft.NodeID, index raft.Index) Peer {
	return func(form string) (wire.HelloReply, error) {
		return wire.HelloReply{ClusterID: cluster, Member: memberIf(form == selfForm, self), At: index}, nil
	}
}

func TestRelease(t *testing.T) {
	replacing := func(string) (wire.HelloReply, error) { return wire.HelloReply{ClusterID: cluster}, nil }
	silent := func(string) (wire.HelloReply, error) { return wire.HelloReply{}, io.EOF }
	unadded := func(string) (wire.HelloReply, error) { return wire.HelloReply{At: 7}, nil }
	for name, test := range map[string]struct {
		peer phases
		want error
	}{
		"today, with one query":      {phases{current, silent}, nil},
		"0.8.0":                      {phases{old}, nil},
		"0.7.0":                      {phases{first, oldRelease(1, 7)}, ErrTooOld},
		"0.7.0 without a log":        {phases{first, oldRelease(1, 0)}, ErrTooOld},
		"0.1.0":                      {phases{first, oldRelease(0, 7)}, ErrTooOld},
		"it waits for a replacement": {phases{first, replacing}, ErrUndecided},
		"it has no cluster yet":      {phases{first, unadded}, ErrUndecided},
		"its replacement ends":       {phases{first, replacing, old}, nil},
		"that of 0.7.0 ends":         {phases{first, replacing, oldRelease(1, 0)}, ErrTooOld},
		"it is down":                 {phases{silent}, io.EOF},
		"it stops after one query":   {phases{first, oldRelease(1, 7), silent}, io.EOF},
		"it stops after two queries": {phases{first, oldRelease(1, 7), oldRelease(1, 7), silent}, io.EOF},
		"it is upgraded in between":  {phases{first, oldRelease(1, 7), oldRelease(1, 7), old}, nil},
	} {
		r, err := ReleaseQuery{&test.peer, time.Minute}.Run(t.Context(), "peer:1")
		if err == nil {
			err = r.Check()
		}
		if !errors.Is(err, test.want) {
			t.Errorf("%s: got %v, want %v", name, err, test.want)
		}
	}
}

// TestReleaseNamesItsServer: the caller ignores the verdict of any server but its peer.
func TestReleaseNamesItsServer(t *testing.T) {
	for name, test := range map[string]struct {
		peer   phases
		member raft.NodeID
	}{
		"today":           {phases{current}, 1},
		"0.7.0":           {phases{first, oldRelease(2, 7)}, 2},
		"another follows": {phases{first, oldRelease(2, 7), oldRelease(2, 7), old}, 1},
	} {
		r, err := ReleaseQuery{&test.peer, time.Minute}.Run(t.Context(), "peer:1")
		if err != nil || r.Cluster != cluster || r.Member != test.member {
			t.Errorf("%s: got %+v, %v", name, r, err)
		}
	}
}

func TestOwnRelease(t *testing.T) {
	a, _ := current("+release")
	name := fmt.Sprintf("%d.%d.", a.Incarnation, a.At)
	if a.Member != 1 || !strings.HasPrefix(buildinfo.DevVersion, name) {
		t.Errorf("got %+v in %s", a, buildinfo.DevVersion)
	}
}
