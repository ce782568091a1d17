package metrics

import (
	"context"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// pipeListener accepts unbuffered connections, on which a write waits for the reader.
type pipeListener struct {
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

func (l *pipeListener) Accept() (net.Conn, error) {
	select {
	case conn := <-l.conns:
		return conn, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *pipeListener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return nil
}

func (l *pipeListener) Addr() net.Addr { return &net.TCPAddr{} }

func (l *pipeListener) dial(context.Context, string, string) (net.Conn, error) {
	client, server := net.Pipe()
	l.conns <- server
	return client, nil
}

// serveScrapes returns a function that requests the metrics, and leaves the body unread.
func serveScrapes(t *testing.T, m *Metrics) (request func() *http.Response) {
	l := &pipeListener{conns: make(chan net.Conn), closed: make(chan struct{})}
	server := &http.Server{Handler: m.Handler()}
	go server.Serve(l)
	t.Cleanup(func() { server.Close() })
	client := &http.Client{Transport: &http.Transport{DialContext: l.dial, DisableCompression: true}}
	return func() *http.Response {
		response, err := client.Get("http://member/metrics")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { response.Body.Close() })
		return response
	}
}

func expectWholeScrape(t *testing.T, body io.Reader) {
	t.Helper()
	text, err := io.ReadAll(body)
	if err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(string(text), "promhttp_metric_handler_requests_total") {
		t.Error("the scrape lacks its last metric")
	}
}

func TestSlowGatheringCompletes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := New(false)
		Register(m, prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "slow"}, func() float64 {
			time.Sleep(2 * scrapeTimeout)
			return 1
		}))
		expectWholeScrape(t, serveScrapes(t, m)().Body)
	})
}

func TestScrapersThatDoNotReadLoseTheirSlots(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		request := serveScrapes(t, New(false))
		for range scrapesMax {
			request()
		}
		start := time.Now()
		expectWholeScrape(t, request().Body)
		if waited := time.Since(start); waited != scrapeTimeout {
			t.Errorf("the scrape waited %v for a slot, want %v", waited, scrapeTimeout)
		}
	})
}
