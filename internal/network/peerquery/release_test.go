package peerquery

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/textproto"
	"strings"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/base/buildinfo"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/raft"
)

// released responds as member 1 of a release before 0.8.0.
type released struct {
	minor       int
	index       raft.Index // of its configuration
	version     string     // at /version
	isWaiting   bool       // it responds to nothing
	isReplacing bool       // it responds to everything with its cluster's ID alone
	lacksHTTP   bool       // it is a library's member, or a server that is starting
}

func (r released) Ask(_ context.Context, _, form string) (wire.Answer, error) {
	a := wire.Answer{ClusterID: cluster, At: r.index}
	switch {
	case r.isWaiting:
		return wire.Answer{}, io.EOF
	case r.isReplacing:
	case form == "&" && r.minor >= 3:
		a.Member = 1
	case form == "+archived:0.0.0" && r.minor >= 6:
		a.At = 0
	}
	return a, nil
}

func (r released) Connect(context.Context, string) (net.Conn, error) {
	here, there := net.Pipe()
	go func() {
		defer there.Close()
		request := textproto.NewReader(bufio.NewReader(there))
		line, _ := request.ReadLine()
		if _, err := request.ReadMIMEHeader(); err == nil && line == "GET /version HTTP/1.1" && !r.lacksHTTP {
			fmt.Fprintf(there, "HTTP/1.1 200 OK\r\nContent-Type: application/json\r\nConnection: close\r\n\r\n"+
				`{"etcdserver":"3.7.3","etcdcluster":"3.7.0","storage":"3.7.0","balsa":%q}`, r.version)
		}
	}()
	return here, nil
}

func verdict(d Dialer, ofServer bool) string {
	r, err := ReleaseQuery{d, ofServer, time.Minute}.Run(context.Background(), "peer:1")
	switch verdict := r.Check(); {
	case err != nil:
		return "no response"
	case errors.Is(verdict, ErrTooOld):
		return r.tooOld
	case verdict != nil:
		return "undecided"
	}
	return "ok"
}

func TestRelease(t *testing.T) {
	const upTo2, upTo5 = "0.2.0 or earlier", "0.5.0 or earlier"
	for peer, want := range map[released][2]string{ // for a library, for a server
		{minor: 1, index: 7}:                                {upTo2, upTo2},
		{minor: 2, index: 7}:                                {upTo2, upTo2},
		{minor: 2, version: "0.2.0-dev"}:                    {"undecided", "0.2.0-dev"},
		{minor: 7, isReplacing: true, lacksHTTP: true}:      {"undecided", "no response"},
		{minor: 7, isReplacing: true, version: "0.7.0-dev"}: {"undecided", "ok"},
		{minor: 3, index: 7, version: "0.3.0-dev"}:          {upTo5, upTo5},
		{minor: 5, index: 7, lacksHTTP: true}:               {upTo5, upTo5},
		{minor: 5, version: "0.5.0-dev"}:                    {"undecided", "0.5.0-dev"},
		{minor: 6, index: 7, version: "0.6.0-dev"}:          {"ok", "0.6.0-dev"},
		{minor: 6, version: "v0.6.0"}:                       {"undecided", "v0.6.0"},
		{minor: 6, index: 7, lacksHTTP: true}:               {"ok", "no response"},
		{minor: 7, index: 7, version: "0.7.0-dev"}:          {"ok", "ok"},
		{minor: 7, version: "0.7.0"}:                        {"undecided", "ok"},
		{minor: 7, index: 7}:                                {"ok", "ok"},
		{minor: 7, index: 7, version: "0.3.0"}:              {"ok", "ok"}, // an application's
		{minor: 7, index: 7, version: "0.60.0"}:             {"ok", "ok"},
		{minor: 7, index: 7, version: "0.6.0-9-g81a"}:       {"ok", "ok"},
		{minor: 7, isWaiting: true}:                         {"no response", "no response"},

		{minor: 7, index: 7, version: "0.6.1-0.20270105080000-81ab46fb0000"}: {"ok", "ok"},
	} {
		if got := [2]string{verdict(peer, false), verdict(peer, true)}; got != want {
			t.Errorf("%+v: got %q, want %q", peer, got, want)
		}
	}
}

// today has no Connect: one query is enough.
type today struct{ Dialer }

func (today) Ask(_ context.Context, _, form string) (wire.Answer, error) { return current(form) }

func TestOwnRelease(t *testing.T) {
	if got := verdict(today{}, true); got != "ok" {
		t.Errorf("got %q", got)
	}
	a, _ := current("+release")
	name := fmt.Sprintf("%d.%d.", a.Incarnation, a.At)
	if a.Member != 1 || !strings.HasPrefix(buildinfo.DevVersion, name) {
		t.Errorf("got %+v in %s", a, buildinfo.DevVersion)
	}
}
