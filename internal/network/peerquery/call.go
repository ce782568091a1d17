package peerquery

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/raft"
)

// A call is a hello whose address field has callForm, the method's name, a colon, and the argument as JSON. So it takes
// one round trip, and has at most wire.AddressBytesMax bytes. The response has the verdict wire.Result.

// response is the body of that response.
type response[R any] struct {
	From   server `json:"from"`
	Result *R     `json:"result,omitzero"` // nil if the server does not run, or does not know the method
}

// server says who has responded.
type server struct {
	IsRunning bool        `json:"is_running,omitzero"`
	Cluster   uint64      `json:"cluster,omitzero"`
	Member    raft.NodeID `json:"member,omitzero"`
}

// method is a call with the argument Q and the result R.
type method[Q, R any] struct {
	name   string
	handle func(Responder, Q) R
}

// handler is the serving side of any method.
type handler interface {
	// serve returns nil unless form is a valid call of the method.
	serve(r Responder, form string) any
}

func (m method[Q, R]) form(q Q) string {
	argument, _ := json.Marshal(q) // numbers and strings, so it cannot fail
	return callForm + m.name + ":" + string(argument)
}

func (m method[Q, R]) parse(form string) (q Q, ok bool) {
	argument, ok := strings.CutPrefix(form, callForm+m.name+":")
	return q, ok && json.Unmarshal([]byte(argument), &q) == nil
}

func (m method[Q, R]) serve(r Responder, form string) any {
	if q, ok := m.parse(form); ok {
		return m.handle(r, q)
	}
	return nil
}

// errRelease08 is the error of a call at a running member that knows no calls.
var errRelease08 = errors.New("the peer runs Balsa 0.8 or earlier")

func (m method[Q, R]) call(p Peer, q Q) (result R, from server, _ error) {
	a, err := p(m.form(q))
	if err != nil {
		return result, from, err
	}
	if a.Verdict != wire.Result {
		return result, from, errRelease08
	}
	var r response[R]
	switch err := json.Unmarshal([]byte(a.Body), &r); {
	case err != nil:
		return result, from, fmt.Errorf("%w: the response to %s: %v", wire.ErrMalformed, m.name, err)
	case r.Result != nil:
		return *r.Result, r.From, nil
	case !r.From.IsRunning:
		return result, from, ErrWaiting
	}
	return result, from, fmt.Errorf("the peer does not know the call %s: upgrade it", m.name)
}

// Serve returns a running member's response to a query. It implements transport.Config.Serve.
func Serve(r Responder, form string) (_ wire.HelloReply, responds bool) {
	if !strings.HasPrefix(form, callForm) {
		return serve08(r, form), true
	}
	var result any
	for _, m := range methods {
		if result = m.serve(r, form); result != nil {
			break
		}
	}
	d, isDescription := result.(lineage.Description)
	if !isDescription {
		d = r.Describe()
	}
	return respond(server{true, d.Cluster, d.Member}, result), true
}

// ServeWaiting is Serve for a server whose member does not run.
func ServeWaiting(d lineage.Description, form string) (_ wire.HelloReply, responds bool) {
	if !strings.HasPrefix(form, callForm) {
		return serveWaiting08(d, form)
	}
	if _, isDescribe := describeMethod.parse(form); isDescribe {
		return respond(server{}, withRelease(d)), true
	}
	return respond(server{}, nil), true
}

func respond(from server, result any) wire.HelloReply {
	r := response[any]{From: from}
	if result != nil {
		r.Result = &result
	}
	var body strings.Builder
	encoder := json.NewEncoder(&body)
	encoder.SetEscapeHTML(false) // or the addresses of a configuration could exceed wire.ResultBytesMax
	encoder.Encode(r)            // numbers and strings, so it cannot fail
	return wire.HelloReply{Verdict: wire.Result, Body: body.String()}
}

// Sender returns the member whose certificate a query needs, if it needs one.
func Sender(form string) (member raft.NodeID, isRestricted bool) {
	q, isRestricted := parseReplace(form)
	return q.Member, isRestricted
}

// ChangesMembers reports whether a query can change the cluster. Only its Sender may send it.
func ChangesMembers(form string) bool {
	q, is := parseReplace(form)
	return is && q.Incarnation != 0
}

// parseReplace has the parsers of Serve, so that the transport verifies the member that a request replaces.
func parseReplace(form string) (Replace, bool) {
	if q, is := replaceMethod.parse(form); is {
		return q, true
	}
	return parseReplace08(form)
}
