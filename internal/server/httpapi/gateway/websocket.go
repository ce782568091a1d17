package gateway

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/gorilla/websocket"
)

// overWebsocket also serves the calls of h over websockets. Each message from the client is a line of the request, and
// each line of the response is a message. When either side ends, so does the other. open counts the open connections.
func overWebsocket(h http.Handler, messageMax int, open *sync.WaitGroup) http.Handler {
	// listener.AccessPolicy has already checked the origin.
	upgrader := websocket.Upgrader{CheckOrigin: func(*http.Request) bool { return true }}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !websocket.IsWebSocketUpgrade(r) {
			h.ServeHTTP(w, r)
			return
		}
		//mutant:later 4 shutdown-misses-a-websocket
		open.Add(1) // before Upgrade: until then http.Server.Shutdown waits
		defer open.Done()
		header := http.Header{}
		if strings.HasPrefix(r.Header.Get("Sec-WebSocket-Protocol"), "Bearer") {
			header.Set("Sec-WebSocket-Protocol", "Bearer") // browsers accept no other value
		}
		conn, err := upgrader.Upgrade(w, r, header)
		if err != nil {
			return // Upgrade has sent the error
		}
		conn.SetReadLimit(int64(messageMax))
		serveWebsocket(conn, r, h)
	})
}

func serveWebsocket(conn *websocket.Conn, r *http.Request, h http.Handler) {
	ctx, cancel := context.WithCancel(r.Context())
	body, lines := io.Pipe()
	received := make(chan struct{})
	go func() {
		defer close(received)
		defer cancel()
		lines.CloseWithError(receiveLines(conn, lines))
	}()
	request := r.Clone(ctx)
	request.Method, request.Header, request.Body, request.ContentLength = http.MethodPost, websocketHeader(r), body, -1
	writer := &messageWriter{conn: conn, header: http.Header{}}
	h.ServeHTTP(writer, request)
	writer.finish()
	cancel()
	body.Close()
	conn.Close()
	<-received
}

// receiveLines writes each message as a line until there are no more.
func receiveLines(conn *websocket.Conn, lines io.Writer) error {
	buffer := make([]byte, 4<<10) // reading a whole message would buffer it before it is charged
	for {
		_, message, err := conn.NextReader()
		if err == nil {
			if _, err = io.CopyBuffer(lines, message, buffer); err == nil {
				_, err = io.WriteString(lines, "\n")
			}
			if err == io.ErrClosedPipe { // the call has stopped reading; keep reading to detect a disconnect
				_, err = io.Copy(io.Discard, message)
			}
		}
		if err != nil {
			return io.EOF // the client is gone, so the exact error is irrelevant
		}
	}
}

// websocketHeader returns the headers of the call. Browser scripts cannot set headers, so they pass the token in a
// cookie or as the subprotocol name.
func websocketHeader(r *http.Request) http.Header {
	header := http.Header{}
	for _, name := range []string{"Origin", "Referer"} {
		if v := r.Header.Get(name); v != "" {
			header.Set(name, v)
		}
	}
	if _, token, ok := strings.Cut(r.Header.Get("Sec-WebSocket-Protocol"), "Bearer,"); ok {
		header.Set("Authorization", "Bearer "+strings.TrimSpace(token))
	}
	if token, err := r.Cookie("token"); err == nil {
		header.Set("Authorization", "Bearer "+token.Value)
	}
	return header
}

// messageWriter sends each line of a response as a message.
type messageWriter struct {
	conn   *websocket.Conn
	header http.Header
	line   []byte // an incomplete line
}

// Header returns headers that are discarded: the client already has those of the upgrade.
func (m *messageWriter) Header() http.Header { return m.header }

// WriteHeader does nothing: the response body carries the error.
func (m *messageWriter) WriteHeader(int) {}

// Flush does nothing: each line is sent at once.
func (m *messageWriter) Flush() {}

// SetWriteDeadline is for http.ResponseController. It also interrupts a blocked read.
func (m *messageWriter) SetWriteDeadline(t time.Time) error { return m.conn.NetConn().SetDeadline(t) }

func (m *messageWriter) Write(b []byte) (int, error) {
	n := len(b)
	for {
		line, rest, ok := bytes.Cut(b, []byte("\n"))
		m.line = append(m.line, line...)
		if !ok {
			return n, nil
		}
		b = rest
		if err := m.send(); err != nil {
			return 0, err
		}
	}
}

func (m *messageWriter) send() error {
	if len(m.line) == 0 {
		return nil
	}
	err := m.conn.WriteMessage(websocket.TextMessage, m.line)
	m.line = nil // an idle connection must not keep the buffer of a large message
	return err
}

// finish flushes the last line and sends a close message.
func (m *messageWriter) finish() {
	if m.send() == nil {
		closeMessage := websocket.FormatCloseMessage(websocket.CloseNormalClosure, "")
		m.conn.WriteControl(websocket.CloseMessage, closeMessage, time.Now().Add(time.Second))
	}
}
