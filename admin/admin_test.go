package admin

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/diagnosis"
	"github.com/balsa-raft/balsa/transport/memnet"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

const secret = "hunter2"

// machine fails at the command "fail N", and blocks at "block N", if N is its member's ID.
type machine struct {
	id      balsa.NodeID
	release chan struct{}
}

func (m machine) Apply(batch iter.Seq[balsa.Entry[string, string]]) error {
	for e := range batch {
		switch e.Command {
		case fmt.Sprint("fail ", m.id):
			return errors.New("cannot apply " + secret)
		case fmt.Sprint("block ", m.id):
			<-m.release
		}
	}
	return nil
}

func (machine) Snapshot() (func(io.Writer) error, error) {
	return func(io.Writer) error { return nil }, nil
}

func (machine) Restore(io.Reader) error { return nil }

type testNode = balsa.Node[string, string]

type cluster struct {
	*testing.T
	net     *memnet.Network
	members []balsa.Member
	release chan struct{}
}

func inBubble(t *testing.T, test func(c *cluster)) {
	synctest.Test(t, func(t *testing.T) {
		c := &cluster{T: t, net: memnet.New(), release: make(chan struct{})}
		for id := balsa.NodeID(1); id <= 3; id++ {
			c.members = append(c.members, balsa.Member{ID: id, Address: fmt.Sprintf("n%d:1", id), Data: secret})
		}
		defer close(c.release)
		test(c)
	})
}

func (c *cluster) config(id balsa.NodeID) balsa.Config {
	config := balsa.Config{
		Dir: "data", ID: id, FS: memfs.New(), Network: c.net.Host(fmt.Sprint("n", id)), Members: c.members,
		Logger: slog.New(slog.DiscardHandler),
	}
	if id > 3 {
		config.Members, config.Listen = nil, fmt.Sprintf("n%d:1", id)
	}
	return config
}

func (c *cluster) open(id balsa.NodeID) *testNode {
	n, err := balsa.Open(c.Context(), c.config(id), machine{id, c.release})
	if err != nil {
		c.Fatal(err)
	}
	c.Cleanup(func() { n.Abort() })
	return n
}

var allowAll = Options{Authorize: func(*http.Request) error { return nil }}

// start returns three members, of which the first leads, and the handlers of the first ones.
func (c *cluster) start(mounted int) (nodes []*testNode, handlers []http.Handler) {
	for _, m := range c.members {
		nodes = append(nodes, c.open(m.ID))
	}
	for _, n := range nodes[:mounted] {
		handlers = append(handlers, Handler(n, allowAll))
	}
	time.Sleep(10 * time.Second)
	if leader := nodes[0].Status().Leader; leader != 1 {
		if err := nodes[leader-1].TransferLeadership(c.Context(), 1); err != nil {
			c.Fatal(err)
		}
	}
	time.Sleep(time.Second)
	return nodes, handlers
}

// call takes headers as "Name: value".
func call(h http.Handler, method, url, body string, headers ...string) *httptest.ResponseRecorder {
	r, w := httptest.NewRequest(method, url, strings.NewReader(body)), httptest.NewRecorder()
	r.Header.Set("Content-Type", "application/json")
	for _, header := range headers {
		name, value, _ := strings.Cut(header, ": ")
		r.Header.Set(name, value)
	}
	h.ServeHTTP(w, r)
	return w
}

func (c *cluster) diagnose(h http.Handler, query string) diagnosis.Diagnosis {
	c.Helper()
	w := call(h, "GET", "/any/prefix/"+query, "")
	var s diagnosis.Survey
	if err := json.Unmarshal(w.Body.Bytes(), &s); err != nil || strings.Contains(w.Body.String(), secret) {
		c.Fatalf("%v: %s", err, w.Body)
	}
	return diagnosis.Diagnose(s, diagnosis.Options{})
}

// expect compares the findings, each as its check and its members.
func (c *cluster) expect(h http.Handler, query, want string) diagnosis.Diagnosis {
	c.Helper()
	d := c.diagnose(h, query)
	var got []string
	for _, f := range d.Findings {
		got = append(got, strings.Join(append([]string{f.Check}, f.Members...), " "))
	}
	if strings.Join(got, ", ") != want || d.Healthy != (want == "") {
		c.Errorf("got %q, want %q: %+v", got, want, d.Findings)
	}
	return d
}

func (c *cluster) change(h http.Handler, query, body string, want int) {
	c.Helper()
	if w := call(h, "POST", "/balsa/change"+query, "{"+body+"}"); w.Code != want {
		c.Errorf("%s: got %d, want %d: %s", body, w.Code, want, w.Body)
	}
}

func TestChanges(t *testing.T) {
	inBubble(t, func(c *cluster) {
		nodes, handlers := c.start(3)
		h := handlers[2]
		for i := range 8 { // requested transfers are no frequent elections
			to := balsa.NodeID(2 - i%2)
			c.change(h, "", fmt.Sprintf(`"action": "move-leader", "member": "%x"`, to), http.StatusOK)
			if got := nodes[2].Status().Leader; got != to {
				c.Fatalf("the leader is %x, want %x", got, to)
			}
		}
		c.expect(h, "", "")
		const add = `"action": "add", "name": "a", "address": "n10:1", "learner": true`
		c.change(h, "", add, http.StatusOK)
		c.change(h, "", add, http.StatusOK)
		c.change(h, "", `"action": "add", "name": "2", "address": "n10:2"`, http.StatusConflict)
		c.change(h, "", `"action": "add", "name": "n5", "address": "n5:1"`, http.StatusBadRequest)
		c.change(h, "", `"action": "promote", "member": "a"`, http.StatusConflict)
		c.change(h, "", `"action": "move-leader", "member": "a"`, http.StatusConflict)
		c.expect(h, "", "membership-change member a")
		Handler(c.open(10), Options{})
		time.Sleep(10 * time.Second)
		c.change(h, "", `"action": "promote", "member": "a"`, http.StatusOK)
		c.change(h, "", `"action": "remove", "member": "1"`, http.StatusOK)
		time.Sleep(10 * time.Second)
		got := nodes[2].Status().Members
		hasID := func(m balsa.Member, id balsa.NodeID) bool { return m.ID == id }
		if !slices.EqualFunc(got, []balsa.NodeID{2, 3, 10}, hasID) || got[2].Learner {
			c.Errorf("the members are %+v", got)
		}
		c.expect(h, "", "")
		nodes[1].Abort()
		time.Sleep(10 * time.Second)
		c.change(h, "", `"action": "remove", "member": "a"`, http.StatusConflict)
	})
}

func TestAccess(t *testing.T) {
	const remove, browser = `{"action": "remove", "member": "3"}`, "User-Agent: Mozilla/5.0"
	const login = "Authorization: Basic YTpi" // a:b
	inBubble(t, func(c *cluster) {
		nodes, _ := c.start(3)
		readOnly := Handler(nodes[0], Options{Authorize: BasicAuth("a", ""), Hosts: []string{"own.example"}})
		guarded := Handler(nodes[0], Options{Authorize: BasicAuth("a", "b")})
		for _, test := range []struct {
			handler       http.Handler
			line, headers string
			want          int
		}{
			{readOnly, "GET http://any.example/", "", http.StatusOK},
			{http.StripPrefix("/a/", readOnly), "GET /a/", "", http.StatusOK},
			{readOnly, "GET /a/change", "", http.StatusNotFound},
			{readOnly, "GET /a/?group=1", "", http.StatusBadRequest},
			{readOnly, "POST /a/change", "Authorization: Basic YTo=", http.StatusForbidden},
			{readOnly, "GET http://10.0.0.1/a/", browser, http.StatusOK},
			{readOnly, "GET http://own.example/a/", browser, http.StatusOK},
			{readOnly, "GET http://any.example/a/", browser, http.StatusMisdirectedRequest},
			{readOnly, "GET http://10.0.0.1/a/", "Origin: http://any.example", http.StatusForbidden},
			{readOnly, "GET http://localhost/", "Sec-Fetch-Site: cross-site|Sec-Fetch-Dest: document",
				http.StatusForbidden},
			{guarded, "HEAD /a/", "", http.StatusOK},
			{guarded, "GET /a/", "", http.StatusUnauthorized},
			{guarded, "GET /a/", login, http.StatusOK},
			{guarded, "POST /a/change", "Authorization: Basic YTpj", http.StatusUnauthorized},
			{guarded, "POST /a/change", login + "|Content-Type: text/plain", http.StatusUnsupportedMediaType},
			{guarded, "POST http://10.0.0.1/a/change", login + "|Origin: http://any.example", http.StatusForbidden},
			{guarded, "POST http://any.example/a/change", login + "|Origin: http://any.example",
				http.StatusMisdirectedRequest},
		} {
			method, url, _ := strings.Cut(test.line, " ")
			w := call(test.handler, method, url, remove, strings.Split(test.headers, "|")...)
			if w.Code != test.want || method == "HEAD" && w.Body.Len() > 0 {
				c.Errorf("%s with %s: got %d, want %d: %s", test.line, test.headers, w.Code, test.want, w.Body)
			}
		}
		if got := nodes[0].Status().Members; len(got) != 3 {
			c.Errorf("the members are %+v", got)
		}
	})
}

// TestFailedMember: the error of a state machine is in its member's status, and in the errors of its peers.
func TestFailedMember(t *testing.T) {
	inBubble(t, func(c *cluster) {
		nodes, handlers := c.start(3)
		nodes[0].Propose(c.Context(), "fail 3")
		time.Sleep(10 * time.Second)
		if got := fmt.Sprint(nodes[0].Connections()); !strings.Contains(got, secret) {
			c.Errorf("the test has no secret to leak: %s", got)
		}
		c.expect(handlers[0], "", "member-down member 3")
		c.expect(handlers[2], "", "no-quorum member 3")
		if w := call(handlers[2], "POST", "/change", `{"action": "remove", "member": "3"}`); w.Code == http.StatusOK ||
			strings.Contains(w.Body.String(), secret) {
			c.Errorf("got %d: %s", w.Code, w.Body)
		}
	})
}

func TestLag(t *testing.T) {
	inBubble(t, func(c *cluster) {
		nodes, handlers := c.start(3)
		nodes[0].Propose(c.Context(), "block 2")
		time.AfterFunc(diagnosis.LagMin/4, func() { c.release <- struct{}{} })
		c.expect(handlers[2], "", "")
		nodes[0].Propose(c.Context(), "block 2")
		time.Sleep(200 * time.Millisecond)
		c.expect(handlers[2], "", "lagging-member member 2")
	})
}

func TestWaitingMembers(t *testing.T) {
	inBubble(t, func(c *cluster) {
		h := Handler(c.open(1), Options{})
		Handler(c.open(2), Options{})
		time.Sleep(10 * time.Second)
		d := c.expect(h, "", "data-directory member 1, data-directory member 2, member-down member 3")
		if got := d.Findings[0].Evidence[0]; !strings.Contains(got, "waiting for member 3") {
			c.Errorf("got %s", got)
		}
		c.expect(Handler(c.open(4), Options{}), "", "data-directory member 4, no-quorum")
	})
}

func TestFrequentElections(t *testing.T) {
	inBubble(t, func(c *cluster) {
		nodes, handlers := c.start(3)
		for i := range 4 { // as in a rolling restart
			nodes[i%2].TransferLeadership(c.Context(), balsa.NodeID(2-i%2))
			time.Sleep(time.Second)
		}
		c.expect(handlers[2], "", "")
		for range 3 {
			leader := fmt.Sprint("n", nodes[0].Status().Leader)
			for _, link := range []memnet.Link{{Down: true}, {}} {
				for _, other := range []string{"n1", "n2", "n3"} {
					c.net.BothWays(leader, other, link)
				}
				time.Sleep(15 * time.Second)
			}
		}
		c.expect(handlers[2], "", "frequent-elections")
	})
}

// TestOwnStreams: neither the handlers nor the application get the other's peer streams.
func TestOwnStreams(t *testing.T) {
	inBubble(t, func(c *cluster) {
		nodes, handlers := c.start(2)
		if conn, err := nodes[2].Dial(c.Context(), 1); err == nil {
			conn.Close()
			c.Error("a member without a listener has accepted a stream")
		}
		listener := nodes[2].Listener()
		go func() {
			if _, err := listener.Accept(); err == nil {
				c.Error("the application has got a handler's stream")
			}
		}()
		c.expect(handlers[1], "", "member-error member 3")
		c.change(handlers[1], "", `"action": "move-leader", "member": "3"`, http.StatusOK)
		c.expect(handlers[1], "", "member-error member 3")
		c.change(handlers[1], "", `"action": "move-leader", "member": "1"`, http.StatusServiceUnavailable)
	})
}

func TestHost(t *testing.T) {
	inBubble(t, func(c *cluster) {
		var hosts []*balsa.Host
		var handlers []http.Handler
		for _, m := range c.members {
			h, err := balsa.OpenHost(c.Context(), c.config(m.ID))
			if err != nil {
				c.Fatal(err)
			}
			defer h.Abort()
			hosts, handlers = append(hosts, h), append(handlers, Handler(struct{ *balsa.Host }{h}, allowAll))
		}
		start := func(i int, config balsa.GroupConfig) *testNode {
			n, err := balsa.StartGroup(c.Context(), hosts[i], config, machine{c.members[i].ID, nil})
			if err != nil {
				c.Fatal(err)
			}
			return n
		}
		config := balsa.GroupConfig{ID: 7, Members: c.members[:2]}
		first, second := start(0, config), start(1, config)
		time.Sleep(10 * time.Second)
		outside := handlers[2]
		c.expect(outside, "", "")
		c.expect(outside, "?group=7", "")
		for to := balsa.NodeID(1); to <= 2; to++ {
			c.change(outside, "?group=7", fmt.Sprintf(`"action": "move-leader", "member": "%x"`, to), http.StatusOK)
			if got := first.Status().Leader; got != to {
				c.Errorf("the leader is %x, want %x", got, to)
			}
		}
		c.change(outside, "?group=8", `"action": "remove", "member": "1"`, http.StatusServiceUnavailable)
		c.change(Handler(first, allowAll), "?group=8", `"action": "remove", "member": "1"`, http.StatusBadRequest)
		c.change(outside, "", `"action": "remove", "member": "1"`, http.StatusConflict)
		c.change(outside, "?group=7", `"action": "add", "member": "9"`, http.StatusConflict)
		c.change(outside, "?group=7", `"action": "add", "member": "3"`, http.StatusOK)
		time.Sleep(time.Minute)
		c.expect(handlers[0], "", "groups member 3")
		start(2, balsa.GroupConfig{ID: 7})
		time.Sleep(time.Minute)
		c.expect(Handler(first, Options{}), "", "")
		second.Close()
		time.Sleep(time.Minute)
		c.expect(outside, "", "groups member 2")
		c.expect(handlers[1], "?group=7", "member-down member 2")
	})
}

// FuzzRequest sends the same bytes as a client and as a peer.
func FuzzRequest(f *testing.F) {
	f.Add([]byte(`{"action": "add", "name": "2", "address": "a:1", "learner": true}`))
	f.Add([]byte(`{"kind": "change", "change": {"action": "remove", "member": "1", "force": true}}`))
	f.Add([]byte(`{"kind": "survey", "group": 3}`))
	f.Add([]byte(`{"kind": "report", "applied": 99}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		inBubble(t, func(c *cluster) {
			c.members = c.members[:1]
			h := Handler(c.open(1), allowAll).(*handler)
			call(h, "POST", "/change", string(data))
			peer, conn := net.Pipe()
			defer context.AfterFunc(c.Context(), func() { peer.Close() })()
			go io.Copy(peer, bytes.NewReader(data))
			go h.member.serveStream(conn)
			io.Copy(io.Discard, peer)
		})
	})
}
