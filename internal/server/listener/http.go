package listener

import (
	"encoding/json"
	"net/http"
	"time"
)

func WriteJSON(w http.ResponseWriter, code int, v any) {
	b, err := json.Marshal(v)
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(code)
	w.Write(b)
}

// BodyTimeout is the time limit for receiving a request body, or one request of a JSON stream.
const BodyTimeout = 2 * time.Minute

// TimeBodies keeps clients from sending bodies to h too slowly. chargedBody bounds their size.
func TimeBodies(h http.Handler, timeout time.Duration) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.ContentLength != 0 {
			// net/http removes the deadline at the end of the body. The call itself may last longer.
			http.NewResponseController(w).SetReadDeadline(time.Now().Add(timeout))
		}
		h.ServeHTTP(w, r)
	})
}

// httpIdleTimeout is how long an idle HTTP/1 connection is kept open.
const httpIdleTimeout = 2 * time.Minute

// HeaderBytesMax bounds the headers of an HTTP/1 request.
const HeaderBytesMax = 64 << 10

// NewHTTP returns a server for the connections of a Mux. The policy applies to all its routes.
func NewHTTP(h http.Handler, access AccessPolicy, rejections *Rejections) *http.Server {
	protocols := onlyHTTP2()
	protocols.SetHTTP1(true)
	return &http.Server{
		Protocols: protocols, HTTP2: &http.HTTP2Config{
			MaxConcurrentStreams: http2StreamsMax, MaxReadFrameSize: http2FrameBytes,
			MaxReceiveBufferPerStream: http2WindowBytes,
			// With less, the unread bodies of waiting writes would use up the window that all other requests need.
			MaxReceiveBufferPerConnection: (http2StreamsMax + 1) * http2WindowBytes,
		},
		Handler: withConn(access.Guard(h)), ConnContext: RememberConn, ErrorLog: rejections.httpLog(),
		ReadHeaderTimeout: HandshakeTimeout, IdleTimeout: httpIdleTimeout, MaxHeaderBytes: HeaderBytesMax,
	}
}
