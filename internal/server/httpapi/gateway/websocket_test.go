package gateway

import (
	"bufio"
	"net"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"testing/synctest"
)

type hijacker struct {
	http.ResponseWriter
	onHijack func()
}

func (h hijacker) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	h.onHijack()
	return nil, nil, net.ErrClosed
}

// TestCountedAtHijack: from then on, http.Server.Shutdown no longer waits for the connection.
func TestCountedAtHijack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var open sync.WaitGroup
		r, isCounted := httptest.NewRequest(http.MethodGet, "/", nil), false
		r.Header = http.Header{
			"Connection": {"Upgrade"}, "Upgrade": {"websocket"},
			"Sec-Websocket-Version": {"13"}, "Sec-Websocket-Key": {"AAAAAAAAAAAAAAAAAAAAAA=="},
		}
		overWebsocket(nil, 1, &open).ServeHTTP(hijacker{httptest.NewRecorder(), func() {
			closed := make(chan bool, 1)
			go func() { open.Wait(); closed <- true }()
			synctest.Wait()
			isCounted = len(closed) == 0
		}}, r)
		if !isCounted {
			t.Error("a shutdown would not wait for the connection")
		}
	})
}
