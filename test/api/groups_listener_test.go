package api_test

import (
	"errors"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa"
)

// TestGroupListeners: each group accepts its own connections, and its listener ends with its Node.
func TestGroupListeners(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, configs := simulatedMinute(t), configsInMemory(2)
		from, to := started(balsa.OpenHost(ctx, configs[0]))(t), started(balsa.OpenHost(ctx, configs[1]))(t)
		join := func(h *balsa.Host, id balsa.GroupID) *balsa.Node[int, int] {
			group := balsa.GroupConfig{ID: id, Members: configs[0].Members}
			return started(balsa.StartGroup(ctx, h, group, &adder{}))(t)
		}
		dialers := map[byte]*balsa.Node[int, int]{'a': join(from, 1), 'b': join(from, 2), 'c': join(from, 3)}
		dial := func(group byte) error {
			conn, err := dialers[group].Dial(ctx, 2)
			if err == nil {
				_, err = conn.Write([]byte{group})
			}
			synctest.Wait()
			return err
		}
		mustDial := func(groups string) {
			t.Helper()
			for _, group := range []byte(groups) {
				if err := dial(group); err != nil {
					t.Fatal(err)
				}
			}
		}
		expect := func(l net.Listener, group byte) {
			t.Helper()
			defer time.AfterFunc(time.Second, func() { l.Close() }).Stop()
			got := make([]byte, 1)
			conn, err := l.Accept()
			if err == nil {
				_, err = io.ReadFull(conn, got)
			}
			if err != nil || got[0] != group {
				t.Fatalf("accepted a connection of group %q, want %q: %v", got, group, err)
			}
		}
		a, b := join(to, 1), join(to, 2)
		la, lb := a.Listener(), b.Listener()
		mustDial("ab")
		expect(lb, 'b')
		expect(la, 'a')

		ended := make(chan error, 1)
		accept := func(l net.Listener) {
			_, err := l.Accept()
			ended <- err
		}
		expectEnded := func(why string) {
			t.Helper()
			synctest.Wait()
			if len(ended) == 0 || !errors.Is(<-ended, net.ErrClosed) {
				t.Fatalf("Accept does not return net.ErrClosed after %s", why)
			}
		}
		mustDial("b")
		go accept(la)
		a.Close()
		expectEnded("Node.Close")
		if dial('a') == nil {
			t.Error("a connection for the closed group was not rejected")
		}
		expect(lb, 'b')

		again := join(to, 1).Listener()
		go accept(a.Listener())
		expectEnded("Node.Close, with a new Node of the group")
		mustDial("a")
		expect(again, 'a')

		// Group c has no listener, so any listener can accept its connections, also after another one has closed.
		mustDial("c")
		lb.Close()
		expect(again, 'c')

		go accept(again)
		if err := to.Remove(1); err != nil {
			t.Fatal(err)
		}
		expectEnded("Host.Remove")
		if dial('c') == nil {
			t.Error("a connection was not rejected by a host without listeners")
		}
	})
}
