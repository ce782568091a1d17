package s3

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/archive/objstore"
	"github.com/balsa-raft/balsa/internal/base/wakeup"
)

func hang(_ http.ResponseWriter, r *http.Request) {
	io.Copy(io.Discard, r.Body)
	<-r.Context().Done()
}

func stall(w http.ResponseWriter, r *http.Request) {
	io.WriteString(w, object)
	w.(http.Flusher).Flush()
	hang(w, r)
}

// sendAt sends an object for ten minutes.
func sendAt(bytesPerSecond int) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		io.WriteString(w, object)
		for i := 0; i < 600 && wakeup.Sleep(r.Context(), time.Second); i++ {
			w.Write(make([]byte, bytesPerSecond))
			w.(http.Flusher).Flush()
		}
	}
}

func delayed(d time.Duration, serve http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if wakeup.Sleep(r.Context(), d) {
			serve(w, r)
		}
	}
}

func putLarge(ctx context.Context, s objstore.ObjectStore) error {
	return s.Put(ctx, "a", make([]byte, 8<<20))
}

func connection(r *http.Request) string { return r.RemoteAddr }

func succeedsWithin(t *testing.T, limit time.Duration, do operation, m *mock) {
	t.Helper()
	start := time.Now()
	if err := do(t.Context(), m.retrying); err != nil || time.Since(start) > limit {
		t.Errorf("%v after %v", err, time.Since(start))
	}
}

var secureURL = strings.Replace(mockURL, "http:", "https:", 1)

func TestStalledResponse(t *testing.T) {
	setCredentialsFile(t, credentialsFile)
	ok := respond(200, listingOf(""), modified) // every operation accepts it
	for name, fault := range map[string]http.HandlerFunc{"headers": hang, "body": stall, "trickle": sendAt(10)} {
		t.Run(name, func(t *testing.T) {
			for _, do := range []operation{put, get, list, remove} {
				withMock(t, secureURL, script{fault, ok}, func(t *testing.T, m *mock) {
					succeedsWithin(t, 6*time.Second, do, m)
					if used := slices.Compact(m.seen(connection)); len(used) != 2 {
						t.Errorf("connections: %q", used)
					}
				})
				withMock(t, mockURL, script{fault}, func(t *testing.T, m *mock) {
					start := time.Now()
					err := do(t.Context(), m.retrying)
					if took := time.Since(start); !errors.Is(err, context.DeadlineExceeded) || took > 75*time.Second {
						t.Errorf("%v after %v", err, took)
					}
				})
			}
		})
	}
}

// TestDroppedConnections: after a firewall has dropped all connections, the retry uses none of the idle ones.
func TestDroppedConnections(t *testing.T) {
	setCredentialsFile(t, credentialsFile)
	var used sync.Map
	serveOnce := func(w http.ResponseWriter, r *http.Request) {
		if _, again := used.LoadOrStore(connection(r), nil); again {
			hang(w, r)
		}
		delayed(time.Second, respond(200, object))(w, r)
	}
	withMock(t, mockURL, script{serveOnce}, func(t *testing.T, m *mock) {
		var downloads sync.WaitGroup
		for range 8 {
			downloads.Go(func() { succeedsWithin(t, time.Second, get, m) })
		}
		downloads.Wait()
		succeedsWithin(t, 6*time.Second, get, m)
	})
}

func TestStalledUpload(t *testing.T) {
	setCredentialsFile(t, credentialsFile)
	withMock(t, mockURL, script{delayed(time.Minute, hang), respond(200, "")}, func(t *testing.T, m *mock) {
		succeedsWithin(t, 14*time.Second, putLarge, m)
		time.Sleep(time.Minute) // for the first handler
	})
}

func TestStalledConnection(t *testing.T) {
	setCredentialsFile(t, credentialsFile)
	for _, inHandshake := range []bool{false, true} {
		withMock(t, secureURL, script{respond(200, object)}, func(t *testing.T, m *mock) {
			var dials atomic.Int64
			m.dial = func(ctx context.Context, _ string) (net.Conn, error) {
				if dials.Add(1) > 1 {
					return nil, nil
				}
				if silent, _ := net.Pipe(); inHandshake {
					return silent, nil
				}
				<-ctx.Done()
				return nil, ctx.Err()
			}
			succeedsWithin(t, 6*time.Second, get, m)
		})
	}
}

// TestCredentialsRefresh: a stalled refresh is repeated, and a token that expires early is replaced.
func TestCredentialsRefresh(t *testing.T) {
	setCredentialsFile(t, "")
	t.Setenv("AWS_CONTAINER_CREDENTIALS_FULL_URI", "http://127.0.0.1/credentials")
	issue := func(token string) http.HandlerFunc {
		return respond(200, `{"AccessKeyId": "id", "SecretAccessKey": "key", "Expiration": "2001-01-01T00:00:00Z", `+
			`"Token": "`+token+`"}`)
	}
	s := script{hang, issue("old"), reject(400, "ExpiredToken"), issue("new"), respond(200, object)}
	withMock(t, mockURL+"&credentials=iam", s, func(t *testing.T, m *mock) {
		succeedsWithin(t, 11*time.Second, get, m)
		succeedsWithin(t, 0, get, m)
		tokens := m.seen(func(r *http.Request) string { return r.Header.Get("X-Amz-Security-Token") })
		if !slices.Equal(tokens, []string{"", "", "old", "", "new", "new"}) {
			t.Errorf("tokens: %q", tokens)
		}
	})
}

func TestSlowStore(t *testing.T) {
	setCredentialsFile(t, credentialsFile)
	receiveSlowly := func(_ http.ResponseWriter, r *http.Request) {
		for err := error(nil); err == nil; time.Sleep(time.Second) {
			_, err = io.CopyN(io.Discard, r.Body, 32<<10)
		}
	}
	var pages script
	for i := range 300 {
		pages = append(pages, delayed(3*time.Second, listed(continued(strconv.Itoa(i)))))
	}
	for name, c := range map[string]struct {
		do       operation
		script   script
		took     time.Duration
		requests int
	}{
		"download":   {get, script{sendAt(8 << 10)}, 600 * time.Second, 1},
		"upload":     {putLarge, script{receiveSlowly, hang}, 257 * time.Second, 2}, // buffers hide its end
		"listing":    {list, append(pages, listed("")), 900 * time.Second, 301},
		"first byte": {get, script{delayed(59*time.Second, respond(200, object))}, 59 * time.Second, 6},
	} {
		withMock(t, mockURL, c.script, func(t *testing.T, m *mock) {
			succeedsWithin(t, c.took, c.do, m)
			if n := len(m.seen(connection)); n > c.requests {
				t.Errorf("%s: %d requests, want at most %d", name, n, c.requests)
			}
		})
	}
}
