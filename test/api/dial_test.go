package api_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/balsa-raft/balsa"
)

// TestPeerStreams: members run the application's protocol over peer streams, whichever of them dials, and after a
// restart.
func TestPeerStreams(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2)
	serve := func(i int) {
		go http.Serve(c.nodes[i].Listener(), http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprint(w, i)
		}))
	}
	get := func(from, to int) (string, error) {
		ctx, cancel := context.WithTimeout(t.Context(), waitMax)
		defer cancel()
		dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
			return c.nodes[from].Dial(ctx, balsa.NodeID(to+1))
		}
		client := http.Client{Transport: &http.Transport{DialContext: dial}}
		defer client.CloseIdleConnections()
		r, err := http.NewRequestWithContext(ctx, "GET", "http://member", nil)
		if err != nil {
			return "", err
		}
		resp, err := client.Do(r)
		if err != nil {
			return "", err
		}
		defer resp.Body.Close()
		b, err := io.ReadAll(resp.Body)
		return string(b), err
	}
	if _, err := get(0, 1); err == nil || !strings.Contains(err.Error(), "not accepting peer streams") {
		t.Errorf("asked a member whose program has no listener: %v", err)
	}
	serve(0)
	serve(1)
	both := func(when string) {
		t.Helper()
		for from := range 2 {
			if got, err := get(from, 1-from); err != nil || got != fmt.Sprint(1-from) {
				t.Errorf("%s: member %d hears %q, %v", when, from, got, err)
			}
		}
	}
	both("at first")
	open, err := c.nodes[0].Dial(t.Context(), 2)
	if err != nil {
		t.Fatal(err)
	}
	stopped := c.nodes[1]
	c.stop(1)
	open.SetReadDeadline(time.Now().Add(waitMax))
	if _, err := open.Read(make([]byte, 1)); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("a peer stream outlives its node: %v", err)
	}
	if _, err := stopped.Dial(t.Context(), 1); !errors.Is(err, balsa.ErrClosed) {
		t.Errorf("dialled by a node that is closed: %v", err)
	}
	if _, err := stopped.Listener().Accept(); !errors.Is(err, net.ErrClosed) {
		t.Errorf("accepted by a node that is closed: %v", err)
	}
	c.start(1)
	serve(1)
	both("after a restart")
}
