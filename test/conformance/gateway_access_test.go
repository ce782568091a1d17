package conformance

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gorilla/websocket"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	_ "google.golang.org/grpc/encoding/gzip" // for the client; the servers have their own
)

// TestWebsockets compares what etcd and Balsa send over websockets, message by message.
func TestWebsockets(t *testing.T) {
	p := newPair(t)
	transcript := func(m *member) (messages []string) {
		conn, response, err := (&websocket.Dialer{Subprotocols: []string{"Bearer", "some.token"}}).
			DialContext(t.Context(), "ws://"+m.endpoint+"/v3/watch", nil)
		if err != nil {
			t.Fatalf("%s: %v", m.name, err)
		}
		defer conn.Close()
		conn.SetReadDeadline(time.Now().Add(waitTimeout))
		next := func() {
			t.Helper()
			_, message, err := conn.ReadMessage()
			if err != nil {
				t.Fatalf("%s: %v after %q", m.name, err, messages)
			}
			messages = append(messages, normalize(message, false))
		}
		say := func(message string) {
			t.Helper()
			if err := conn.WriteMessage(websocket.TextMessage, []byte(message)); err != nil {
				t.Fatalf("%s: %v", m.name, err)
			}
		}
		messages = append(messages, response.Header.Get("Sec-Websocket-Protocol"))
		say(`{"create_request":{"key":"YQ=="}}`)
		next()
		parseHTTPCall(t, `/v3/kv/put {"key":"YQ==","value":"MQ=="}`, 0).send(t, m)
		next()
		say(`{"create_request":{"key":"Yg==","prev_kv":true}}`)
		next()
		say(`{"cancel_request":{"watch_id":"0"}}`)
		next()
		parseHTTPCall(t, `/v3/kv/put {"key":"YQ==","value":"MQ=="}`, 0).send(t, m)
		parseHTTPCall(t, `/v3/kv/put {"key":"Yg==","value":"`+strings.Repeat("MTIz", 50000)+`"}`, 0).send(t, m)
		next()
		return messages
	}
	p.reset(t)
	if want, got := transcript(p.etcd), transcript(p.balsa[1]); !slices.Equal(want, got) {
		t.Errorf("etcd\n%.2000s\nBalsa\n%.2000s", strings.Join(want, "\n"), strings.Join(got, "\n"))
	}
}

// TestCompressedCalls: clients can compress what they send over gRPC.
func TestCompressedCalls(t *testing.T) {
	p := newPair(t)
	for _, m := range append([]*member{p.etcd}, p.balsa...) {
		value := bytes.Repeat([]byte("a"), 100000)
		if _, err := m.kv.Put(t.Context(), &pb.PutRequest{Key: []byte("gzip"), Value: value},
			grpc.UseCompressor("gzip")); err != nil {
			t.Errorf("%s: %v", m.name, err)
		}
		got, err := m.kv.Range(t.Context(), &pb.RangeRequest{Key: []byte("gzip")}, grpc.UseCompressor("gzip"))
		if err != nil || len(got.Kvs) != 1 || !bytes.Equal(got.Kvs[0].Value, value) {
			t.Errorf("%s: %.200v %v", m.name, got, err)
		}
	}
}

// TestAccess compares which HTTP requests etcd and Balsa serve when their settings exclude some. It omits unlisted
// origins, which only Balsa rejects.
func TestAccess(t *testing.T) {
	ask := func(name string, program []string) (responses []string) {
		c := startSingle(t, name, append(program, "--cors=http://ui.example:8080,http://other.example:80",
			"--host-whitelist=db.example,127.0.0.1,::1")...)
		for _, test := range []struct{ host, origin, method, path string }{
			{"", "", "GET", "/health"},
			{"db.example", "", "GET", "/health"},
			{"db.example:2379", "", "POST", "/v3/kv/range"},
			{"evil.example", "", "GET", "/health"},
			{"evil.example:80", "http://ui.example:8080", "POST", "/v3/kv/range"},
			{"[::1]:2379", "", "GET", "/version"},
			{"localhost", "", "GET", "/metrics"},
			{"db.example.", "", "GET", "/health"},
			{"", "http://ui.example:8080", "POST", "/v3/kv/range"},
			{"", "http://ui.example:8080", "OPTIONS", "/v3/kv/range"},
			{"evil.example", "http://ui.example:8080", "OPTIONS", "/v3/kv/range"},
		} {
			ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
			r, err := http.NewRequestWithContext(ctx, test.method, "http://"+c.members[0].endpoint+test.path,
				strings.NewReader(""))
			if err != nil {
				t.Fatal(err)
			}
			if r.Host = test.host; test.origin != "" {
				r.Header.Set("Origin", test.origin)
			}
			response, err := plainHTTP.Do(r)
			cancel()
			if err != nil {
				t.Fatalf("%s: %+v: %v", name, test, err)
			}
			response.Body.Close()
			responses = append(responses, fmt.Sprintf("%+v: %d %q %q", test, response.StatusCode,
				response.Header["Access-Control-Allow-Origin"], response.Header["Access-Control-Allow-Methods"]))
		}
		return responses
	}
	want := ask("strict-etcd", []string{etcdProgram(), "--unsafe-no-fsync", "--log-level=error"})
	got := ask("strict-balsa", balsaServer())
	for i := range want {
		if got[i] != want[i] {
			t.Errorf("etcd   %s\nBalsa  %s", want[i], got[i])
		}
	}
}
