package gateway

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"time"

	"github.com/balsa-raft/balsa/internal/server/admit"
	"github.com/balsa-raft/balsa/internal/server/call/grpcmem"
	"github.com/grpc-ecosystem/grpc-gateway/v2/runtime"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/protobuf/proto"
)

const (
	// bodyCopies is the number of copies of JSON in memory during decoding: in a buffer that grows by doubling, as a
	// value, as a message, and encoded for gRPC.
	bodyCopies = 5
	// bodyFreeBytes of a request are covered by the fixed cost of its call.
	bodyFreeBytes = 2 << 10
	// bodyReadBytes bounds what is read beyond the end of a request.
	bodyReadBytes = 16 << 10
	// objectBytes and elementBytes are the maximum decoded sizes of a JSON object and of an array element.
	objectBytes, elementBytes = 256, 48
)

// chargedBody is the body of an httpCall: one JSON request, or a stream of them. It limits the size of each request,
// even one that spans many websocket messages, and charges it as it arrives.
type chargedBody struct {
	io.ReadCloser
	call          *httpCall
	contentLength int64  // the length of the body, until it is charged; negative if unknown
	rest          []byte // read beyond the previous request
	read          int64  // bytes of the current request
	covered       int64  // how many of them are already charged
	charged       int64
	timer         requestTimer
	requests      int // that a stream has started to decode
}

func (b *chargedBody) Read(p []byte) (n int, err error) {
	if len(b.rest) > 0 {
		n = copy(p, b.rest)
		b.rest = b.rest[n:]
	} else {
		b.timer.beforeRead()
		b.call.reading.Store(true)
		n, err = b.ReadCloser.Read(p[:min(len(p), bodyReadBytes)])
		b.call.reading.Store(false)
		b.call.transferred.Add(int64(n))
		b.call.write.received.Add(int64(n))
	}
	b.timer.afterRead(p[:n], err)
	limit := int64(b.call.gateway.BodyBytesMax)
	if b.read += int64(n); b.read > limit {
		return 0, b.call.reject(rpctypes.ErrGRPCRequestTooLarge)
	}
	if b.read > max(b.covered, bodyFreeBytes) {
		covered := min(limit, 2*b.read)
		if b.contentLength >= b.read {
			covered = min(limit, b.contentLength)
		}
		if err := b.call.admit(covered, b.contentLength >= b.read); err != nil {
			return 0, err
		}
		if err := b.charge(bodyCopies*covered, headroomOf(covered)); err != nil {
			return 0, err
		}
		b.call.write.ticket.WatchUpload(&b.call.write.received, nil)
		b.covered, b.contentLength = covered, -1
	}
	return n, err
}

// headroomOf returns what the gRPC call needs for a body. It copies the decoded bytes, which are three quarters the
// size of their base64.
func headroomOf(bodyBytes int64) int64 { return grpcmem.RequestCopies * bodyBytes * 3 / 4 }

// charge sets the current request's charge to bytes, once the gRPC call also has headroom: see AwaitHeadroom.
func (b *chargedBody) charge(bytes, headroom int64) error {
	c := b.call
	if bytes <= b.charged {
		c.account.Give(b.charged - bytes)
	} else if err := c.awaitBody(bytes - b.charged + headroom); err != nil {
		return c.reject(c.gateway.budget.ClientErrorAs(admit.RejectedRequest, err))
	} else {
		c.account.Give(headroom)
	}
	b.charged = bytes
	return nil
}

// chargedJSON is the gateway's JSON marshaler, with a decoder for a chargedBody.
type chargedJSON struct{ *runtime.JSONPb }

// NewDecoder implements runtime.Marshaler.
func (j chargedJSON) NewDecoder(r io.Reader) runtime.Decoder {
	b := r.(*chargedBody)
	return runtime.DecoderFunc(func(v any) error {
		err := j.decode(b, v.(proto.Message))
		if websocket, ok := b.ReadCloser.(*io.PipeReader); ok && err != nil {
			websocket.Close() // nothing reads after an error, and receiveLines would block forever
		}
		return err
	})
}

func (j chargedJSON) decode(b *chargedBody, m proto.Message) error {
	b.charge(0, 0)            // the previous request has been sent
	if b.call.stream.Load() { // only a call with many requests starts before the first is decoded
		b.timer = requestTimer{call: b.call}
		b.awaitHeader()
	} else if b.contentLength > 0 {
		// A json.Decoder scans and copies a request twice, and the body is nearly always just one.
		text, err := b.readAll()
		if err != nil {
			return err
		}
		if json.Valid(text) { // protojson alone would accept some invalid numbers
			return j.unmarshal(b, text, m)
		}
		b.rest, b.read = text, 0 // as in etcd, what follows the request is ignored
	}
	var text json.RawMessage
	values := json.NewDecoder(b) // a new one each time: it never shrinks its buffer
	if err := values.Decode(&text); err != nil {
		return err
	}
	rest, _ := io.ReadAll(values.Buffered())
	b.rest, b.read, b.covered = append(rest, b.rest...), 0, 0
	return j.unmarshal(b, text, m)
}

// readAll allocates only what Read has charged: a client may declare a length, and send nothing.
func (b *chargedBody) readAll() ([]byte, error) {
	var text bytes.Buffer
	if _, err := io.CopyN(&text, b, bodyFreeBytes+1); err == nil {
		text.Grow(int(b.covered) - text.Len() + bytes.MinRead)
	} else if err != io.EOF {
		return nil, err
	}
	if _, err := text.ReadFrom(b); err != nil {
		return nil, err
	}
	return text.Bytes(), nil
}

func (j chargedJSON) unmarshal(b *chargedBody, text []byte, m proto.Message) error {
	b.call.endUpload(int64(len(text)))
	structs := max(0, decodedJSONBytes(text)-admit.HTTPFreeBytes)
	if err := b.charge(b.charged+structs, 0); err != nil {
		return err
	}
	err := j.UnmarshalOptions.Unmarshal(text, m)
	if err != nil && m.ProtoReflect().Descriptor().Fields().ByName("password") != nil {
		return errInvalidLogin // err quotes the value, such as a password that was sent as a number
	}
	return err
}

// headerWait bounds awaitHeader, for a first request that gets no response.
const headerWait = 5 * time.Second

// awaitHeader delays the second request of a stream until the response has started. After "Expect: 100-continue", the
// net/http of Go 1.27 cannot write the header while a read of the body waits for the client.
func (b *chargedBody) awaitHeader() {
	b.requests++
	if b.requests != 2 || b.call.headerSent == nil {
		return
	}
	select {
	case <-b.call.headerSent:
	case <-b.call.ctx.Done():
	case <-time.After(headerWait):
	}
}

var errInvalidLogin = errors.New("balsa: the request is invalid: send the name and the password once, as JSON strings")

// decodedJSONBytes is grpcmem.DecodedBytes for valid JSON.
func decodedJSONBytes(text []byte) (bytes int64) {
	depth, deepest, quoted := 0, 0, false
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case c == '"':
			quoted = !quoted
		case quoted && c == '\\':
			i++
		case quoted:
		case c == '{' || c == '[':
			bytes += objectBytes
			depth++
			deepest = max(deepest, depth)
		case c == '}' || c == ']':
			depth--
		case c == ',':
			bytes += elementBytes
		}
	}
	return bytes + int64(deepest)*grpcmem.LevelBytes
}
