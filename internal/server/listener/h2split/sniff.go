package h2split

import (
	"io"

	"golang.org/x/net/http2"
)

// sniffBytes is enough for the frames that precede a first request.
const sniffBytes = 512

// SniffHTTPClient reads what follows the preface, before the server has sent anything. It reports whether the client is
// a general HTTP client, and returns the bytes read. A gRPC library waits for the server's SETTINGS before its first
// request, and allows the server no streams. HAProxy waits too, but it does allow them.
func SniffHTTPClient(r io.Reader) (seen []byte, isHTTP bool) {
	seen = make([]byte, sniffBytes)
	for n := 0; n < len(seen); {
		more, err := r.Read(seen[n:])
		n += more
		if isFromHTTPClient(seen[:n]) {
			return seen[:n], true
		}
		if err != nil {
			break
		}
	}
	return nil, false
}

func isFromHTTPClient(f frame) bool {
	for ; len(f) >= headerBytes; f = f[headerBytes+f.length():] {
		switch {
		case f.kind() == http2.FrameHeaders:
			return true
		case len(f) < headerBytes+f.length():
			return false
		case f.kind() == http2.FrameSettings && allowsStreams(f):
			return true
		}
	}
	return false
}

func allowsStreams(settings frame) bool {
	for id, value := range settings.settings {
		if id == http2.SettingMaxConcurrentStreams {
			return value > 0
		}
	}
	return false
}
