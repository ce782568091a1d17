package h2split

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"log"
	"math/rand/v2"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/test/bufconn"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

// queue is a listener for the connections that are sent to it.
type queue struct {
	conns  chan net.Conn
	closed context.Context
	close  func()
}

func newQueue() *queue {
	closed, cancel := context.WithCancel(context.Background())
	return &queue{make(chan net.Conn), closed, cancel}
}

func (q *queue) push(c net.Conn) {
	select {
	case q.conns <- c:
	case <-q.closed.Done():
		c.Close()
	}
}

func (q *queue) Accept() (net.Conn, error) {
	select {
	case c := <-q.conns:
		return c, nil
	case <-q.closed.Done():
		return nil, net.ErrClosed
	}
}

func (q *queue) Close() error   { q.close(); return nil }
func (q *queue) Addr() net.Addr { return &net.TCPAddr{} }

// choppy replays the preface, and splits writes at random.
type choppy struct {
	net.Conn
	in io.Reader
}

func (c choppy) Read(b []byte) (int, error) { return c.in.Read(b) }

func (c choppy) Write(b []byte) (int, error) {
	n := 1 + rand.N(len(b))
	c.Conn.Write(b[:n])
	_, err := c.Conn.Write(b[n:])
	return len(b), err
}

// fixture has two servers that echo the body and the header "echo", and a client's connection to them.
type fixture struct {
	client   net.Conn
	grpc     *grpc.Server
	http     *queue
	requests atomic.Int64 // as charged
}

func onlyHTTP2() *http.Protocols {
	p := new(http.Protocols)
	p.SetUnencryptedHTTP2(true)
	return p
}

func newFixture(t *testing.T, allowsPings bool) *fixture {
	f := &fixture{http: newQueue()}
	f.grpc = grpc.NewServer(grpc.UnknownServiceHandler(echoGRPC), grpc.StaticStreamWindowSize(64<<10))
	web := &http.Server{Handler: http.HandlerFunc(echoHTTP), Protocols: onlyHTTP2()}
	web.ErrorLog = log.New(io.Discard, "", 0)
	web.HTTP2 = &http.HTTP2Config{MaxReceiveBufferPerStream: 64 << 10}
	calls, socket := newQueue(), bufconn.Listen(5000)
	go web.Serve(f.http)
	go f.grpc.Serve(calls)
	go func() {
		conn, _ := socket.Accept()
		io.CopyN(io.Discard, conn, int64(len(http2.ClientPreface)))
		const requestBytes = 1 << 30
		c := New(conn, Config{
			Serve: f.http.push, RequestBytes: requestBytes, AllowsPings: allowsPings,
			Charge: func(bytes int64) { f.requests.Add(bytes / requestBytes) },
		})
		calls.push(choppy{c, io.MultiReader(strings.NewReader(http2.ClientPreface), c)})
	}()
	f.client, _ = socket.Dial()
	t.Cleanup(func() {
		f.client.Close()
		time.Sleep(time.Minute)
		f.expectRequests(t, 0)
		f.grpc.Stop()
		web.Close()
	})
	return f
}

func (f *fixture) expectRequests(t *testing.T, want int64) {
	t.Helper()
	synctest.Wait()
	if got := f.requests.Load(); got != want {
		t.Errorf("%d requests are charged, want %d", got, want)
	}
}

func echoGRPC(_ any, stream grpc.ServerStream) error {
	stream.SetHeader(metadata.MD{"echo": metadata.ValueFromIncomingContext(stream.Context(), "echo")})
	var m wrapperspb.BytesValue
	if err := stream.RecvMsg(&m); err != nil {
		return err
	}
	return stream.SendMsg(&m)
}

func echoHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Echo", r.Header.Get("Echo"))
	if r.URL.Path != "/early" {
		body, _ := io.ReadAll(r.Body)
		w.Write(body)
	}
}

func echo(conn *http.ClientConn, kind string) error {
	value := bytes.Repeat([]byte{byte(rand.N(256))}, rand.N(200_000))
	message, _ := proto.Marshal(wrapperspb.Bytes(value))
	body := append(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(message))), message...)
	header := strings.Repeat(fmt.Sprint(rand.N(5)), []int{1, 900, 40_000}[rand.N(3)])
	r, _ := http.NewRequest("POST", "http://host/a/b", bytes.NewReader(body))
	r.Header = http.Header{"Content-Type": {kind}, "Echo": {header}}
	if kind != "application/grpc" && rand.N(2) == 0 {
		r.Trailer = http.Header{"Last": {"1"}}
	}
	response, err := conn.RoundTrip(r)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	got, err := io.ReadAll(response.Body)
	isFromGRPC := response.Trailer.Get("Grpc-Status") == "0"
	if !bytes.Equal(got, body) || response.Header.Get("Echo") != header || isFromGRPC != (kind == "application/grpc") {
		return fmt.Errorf("%s: wrong response: %s, %d of %d bytes, %v", kind, response.Status, len(got), len(body), err)
	}
	return err
}

// TestMixedRequests: both servers compete for a small window, and share the HPACK tables. The client enforces both.
func TestMixedRequests(t *testing.T) {
	kinds := []string{"application/grpc", "application/json"}
	for i, tableBytes := range []int{4096, 4096, 1, 2000} {
		synctest.Test(t, func(t *testing.T) {
			f := newFixture(t, false)
			transport := &http.Transport{
				DialContext: func(context.Context, string, string) (net.Conn, error) { return f.client, nil },
				Protocols:   onlyHTTP2(),
				HTTP2: &http.HTTP2Config{
					MaxReceiveBufferPerConnection: 1 << 16, MaxDecoderHeaderTableSize: tableBytes,
				},
			}
			conn, err := transport.NewClientConn(t.Context(), "http", "host:80")
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
			var clients sync.WaitGroup
			for range 8 {
				clients.Go(func() {
					for kind, n := kinds[i%2], 0; n < 10; kind, n = kinds[rand.N(2)], n+1 {
						if err := echo(conn, kind); err != nil {
							t.Error(err)
							return
						}
					}
				})
			}
			clients.Wait()
			f.expectRequests(t, 0)
		})
	}
}

// rawClient sends single frames.
type rawClient struct {
	*http2.Framer
	t *testing.T
}

func (f *fixture) raw(t *testing.T, settings ...http2.Setting) rawClient {
	c := rawClient{http2.NewFramer(f.client, f.client), t}
	io.WriteString(f.client, http2.ClientPreface)
	c.WriteSettings(settings...)
	return c
}

func post(stream uint32, path string, more ...hpack.HeaderField) []byte {
	h := headers{fields: []hpack.HeaderField{
		{Name: ":method", Value: "POST"}, {Name: ":scheme", Value: "http"}, {Name: ":path", Value: path},
	}}
	h.fields = append(h.fields, more...)
	return appendHeaders(nil, 0, stream, h.encode())
}

// next skips frames up to one of type F, but no GOAWAY or reset.
func next[F http2.Frame](c rawClient) F {
	c.t.Helper()
	for {
		f, err := c.ReadFrame()
		if found, ok := f.(F); ok {
			return found
		}
		if err != nil || f.Header().Type == http2.FrameGoAway || f.Header().Type == http2.FrameRSTStream {
			c.t.Fatal(f, err)
		}
	}
}

func (c rawClient) expectReset(stream uint32, code http2.ErrCode) {
	c.t.Helper()
	if f := next[*http2.RSTStreamFrame](c); f.StreamID != stream || f.ErrCode != code {
		c.t.Errorf("stream %d was reset with %v", f.StreamID, f.ErrCode)
	}
}

func TestGracefulStop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, false)
		c := f.raw(t)
		f.client.Write(post(7, "/"))
		synctest.Wait()
		go f.grpc.GracefulStop()
		next[*http2.GoAwayFrame](c)
		c.WritePing(true, next[*http2.PingFrame](c).Data)
		if last := next[*http2.GoAwayFrame](c).LastStreamID; last != 7 {
			t.Errorf("the last stream is %d", last)
		}
		f.client.Write(post(9, "/"))
		c.expectReset(9, http2.ErrCodeRefusedStream)
		c.WriteData(7, true, []byte("in flight"))
		if got := next[*http2.DataFrame](c).Data(); string(got) != "in flight" {
			t.Errorf("got %q", got)
		}
	})
}

// TestRequestsEndAlone: however a request ends, it is released, and the connection stays.
func TestRequestsEndAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, false)
		c := f.raw(t)
		f.client.Write(post(1, "/"))
		f.client.Write(post(3, "/"))
		f.expectRequests(t, 2)
		c.WriteRSTStream(3, http2.ErrCodeCancel)
		f.client.Write(post(5, "/early"))
		c.expectReset(5, http2.ErrCodeNo)
		c.WriteData(5, false, []byte("late"))
		f.client.Write(appendHeaders(nil, http2.FlagHeadersEndStream, 5, nil))
		f.client.Write(post(7, ""))
		c.expectReset(7, http2.ErrCodeProtocol)
		f.http.Close()
		f.expectRequests(t, 1)
		f.client.Write(post(9, "/"))
		c.expectReset(9, http2.ErrCodeRefusedStream)
		c.WriteData(1, true, []byte("last"))
		next[*http2.DataFrame](c)
		f.expectRequests(t, 0)
	})
}

func TestSettingsApplyToDivertedRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, false)
		window := func(n uint32) http2.Setting { return http2.Setting{ID: http2.SettingInitialWindowSize, Val: n} }
		c := f.raw(t, window(1), http2.Setting{ID: http2.SettingHeaderTableSize, Val: 5})
		f.client.Write(post(1, "/"))
		c.WriteData(1, true, []byte("abc"))
		if block := next[*http2.HeadersFrame](c).HeaderBlockFragment(); block[0] != 0x25 {
			t.Errorf("no table size update: %x", block)
		}
		for _, want := range []string{"a", "bc"} {
			if got := next[*http2.DataFrame](c).Data(); string(got) != want {
				t.Errorf("got %q, want %q", got, want)
			}
			c.WriteSettings(window(3))
		}
	})
}

// TestTableShrinksDuringRequest: the next header block has the update, even if it is not the response's first.
func TestTableShrinksDuringRequest(t *testing.T) {
	for _, expect := range []string{"", "100-continue"} {
		synctest.Test(t, func(t *testing.T) {
			f := newFixture(t, false)
			c := f.raw(t)
			f.client.Write(post(1, "/", hpack.HeaderField{Name: "expect", Value: expect}))
			if expect != "" {
				next[*http2.HeadersFrame](c)
			}
			c.WriteSettings(http2.Setting{ID: http2.SettingHeaderTableSize, Val: 5})
			c.WriteData(1, true, nil)
			if block := next[*http2.HeadersFrame](c).HeaderBlockFragment(); block[0] != 0x25 {
				t.Errorf("expect %q: no table size update: %x", expect, block)
			}
		})
	}
}

func TestPings(t *testing.T) {
	for _, test := range []struct{ allowed, diverted bool }{{true, false}, {false, true}, {false, false}} {
		synctest.Test(t, func(t *testing.T) {
			f := newFixture(t, test.allowed)
			c := f.raw(t)
			if test.diverted {
				f.client.Write(post(1, "/"))
			}
			for range 10 {
				c.WritePing(false, [8]byte{})
			}
			if !test.allowed && !test.diverted {
				next[*http2.GoAwayFrame](c)
				return
			}
			for range 10 {
				next[*http2.PingFrame](c)
			}
		})
	}
}

func TestBoundsCloseTheConnection(t *testing.T) {
	for _, frames := range [][]byte{
		bytes.Repeat(appendFrame(nil, http2.FramePing, 0, 0, make([]byte, 8)), controlBytesMax),
		appendHeaders(nil, 0, 1, make([]byte, (blockFramesMax+2)*payloadBytes)),
	} {
		synctest.Test(t, func(t *testing.T) {
			f := newFixture(t, true)
			f.raw(t)
			f.client.Write(frames)
			synctest.Wait()
			if _, err := f.client.Write([]byte{0}); err == nil {
				t.Error("the connection is open")
			}
		})
	}
}

func TestSniffHTTPClient(t *testing.T) {
	streams := func(n uint32) []byte { return appendSetting(nil, http2.SettingMaxConcurrentStreams, n) }
	for in, want := range map[string]bool{
		"": false, string(streams(0)): false, string(streams(100)): true, string(streams(100)[:12]): false,
		string(streams(0)) + string(post(1, "/")): true,
	} {
		if seen, got := SniffHTTPClient(strings.NewReader(in)); got != want || got && string(seen) != in {
			t.Errorf("%q: %q, %v", in, seen, got)
		}
	}
}

// FuzzConn: no input causes a panic, or leaves a goroutine or a request behind.
func FuzzConn(f *testing.F) {
	f.Add(appendFrame(post(1, "/"), http2.FrameData, http2.FlagDataEndStream, 1, []byte("body")))
	f.Add(appendConnWindow(appendSetting(post(3, "/early"), http2.SettingInitialWindowSize, 0), 1))
	f.Add(appendFrame(nil, http2.FrameHeaders, 0xff, 1, []byte{200, 0}))
	f.Fuzz(func(t *testing.T, in []byte) {
		SniffHTTPClient(bytes.NewReader(in))
		synctest.Test(t, func(t *testing.T) {
			f := newFixture(t, true)
			f.raw(t)
			go io.Copy(io.Discard, f.client)
			f.client.Write(in)
			synctest.Wait()
		})
	})
}
