package admin

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/diagnosis"
	"github.com/balsa-raft/balsa/internal/diagnosis/adminapi"
	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/node"
)

// scriptedGroup is member 1 and the leader. It records the calls, and applies none of them.
type scriptedGroup struct {
	node.Group
	isJoint          bool
	reads            int // after that many, each fails
	changeErr, stops error
	calls            []string
}

func (g *scriptedGroup) Err() error { return g.stops }

func (g *scriptedGroup) Status() node.Status {
	s := node.Status{ID: 1, Leader: 1, MembersVersion: 7, Members: []node.Member{
		{ID: 1, Address: "a"}, {ID: 2, Address: "b"}, {ID: 3, Address: "c", Learner: true},
		{ID: 4, Address: "d", Learner: true, Promoting: true}, {ID: 5, Address: "e", Leaving: true},
	}}
	if g.isJoint {
		s.VotersBefore = []balsa.NodeID{1}
	}
	return s
}

func (g *scriptedGroup) Read(_ context.Context, level host.Level) (node.Index, error) {
	if g.reads--; g.reads < 0 && level == balsa.Linearizable {
		return 0, balsa.ErrNoLeader
	}
	return 9, nil
}

func (g *scriptedGroup) RemoveMember(_ context.Context, id balsa.NodeID) error {
	g.calls = append(g.calls, "remove "+id.Hex())
	return g.changeErr
}

// ChangeMembers records the voters as digits and the learners as letters, and then the options.
func (g *scriptedGroup) ChangeMembers(_ context.Context, c node.Change) error {
	call := ""
	for _, m := range c.Members {
		call += map[bool]string{false: fmt.Sprint(uint64(m.ID)), true: m.Address}[m.Learner]
	}
	for i, isSet := range []bool{c.Begin, c.Ready, c.Force, !c.Apart, c.Base != 7} {
		if isSet {
			call += []string{" begin", " ready", " force", " together", " unconditional"}[i]
		}
	}
	g.calls = append(g.calls, call)
	return g.changeErr
}

func (g *scriptedGroup) expect(t *testing.T, c adminapi.Change, status int, calls string) {
	t.Helper()
	got := (&member{id: 1}).change(t.Context(), request{Change: c}, g)
	if got == nil {
		got = &failure{Status: http.StatusOK}
	}
	if got.Status != status || strings.Join(g.calls, ", ") != calls || strings.Contains(got.Text, secret) {
		t.Errorf("%+v: got %+v after %q, want %d after %q", c, got, g.calls, status, calls)
	}
}

// TestWhatAChangeSubmits: a repeated or mistyped request must leave the running members alone.
func TestWhatAChangeSubmits(t *testing.T) {
	const ok, conflict, invalid = http.StatusOK, http.StatusConflict, http.StatusBadRequest
	const add, remove, promote = adminapi.Add, adminapi.Remove, adminapi.Promote
	for _, test := range []struct {
		action         adminapi.Action
		member         diagnosis.ID
		address, flags string
		status         int
		calls          string
	}{
		{add, 6, "f", "", ok, "12cd56 begin"},
		{add, 6, "f", "learner force", ok, "12cd5f begin force"},
		{add, 6, "", "", invalid, ""},
		{add, 1, "a", "", ok, ""},
		{add, 2, "", "", ok, ""},
		{add, 2, "f", "", conflict, ""},
		{add, 2, "b", "learner", conflict, ""},
		{add, 3, "c", "learner", ok, ""},
		{add, 3, "c", "", conflict, ""},
		{add, 4, "d", "", ok, ""},
		{add, 4, "d", "learner", conflict, ""},
		{add, 5, "e", "", conflict, ""},
		{remove, 1, "", "", ok, "remove 1"},
		{remove, 2, "", "", ok, "remove 2"},
		{remove, 2, "", "force", ok, "1cd5 force"},
		{remove, 6, "", "force", ok, ""},
		{promote, 3, "", "", ok, "123d5 ready"},
		{promote, 3, "", "force", ok, "123d5 ready force"},
		{promote, 2, "", "", ok, ""},
		{promote, 4, "", "", conflict, ""},
		{promote, 6, "", "", conflict, ""},
		{adminapi.MoveLeader, 6, "", "", conflict, ""},
		{"demote", 4, "", "", invalid, ""},
		{"demote", 2, "", "", invalid, ""},
	} {
		c := adminapi.Change{
			Action: test.action, Member: test.member, Address: test.address,
			Learner: strings.Contains(test.flags, "learner"), Force: strings.Contains(test.flags, "force"),
		}
		(&scriptedGroup{reads: 1}).expect(t, c, test.status, test.calls)
		(&scriptedGroup{}).expect(t, c, http.StatusServiceUnavailable, "") // its view may be stale
		if test.calls != "" && !strings.HasPrefix(test.calls, "remove") {
			(&scriptedGroup{reads: 1, isJoint: true}).expect(t, c, conflict, "")
		}
	}
}

// TestOutcomeOfAChange: a client takes 409 and 503 for proof that nothing was changed.
func TestOutcomeOfAChange(t *testing.T) {
	const once, unknown = "123d5 ready", http.StatusGatewayTimeout
	promote, failed := adminapi.Change{Action: adminapi.Promote, Member: 3}, errors.New(secret)
	stale := &balsa.ChangeError{Reason: balsa.ChangeStale}
	(&scriptedGroup{reads: 2, changeErr: stale}).expect(t, promote, unknown, once+", "+once)
	(&scriptedGroup{reads: 2, stops: errors.Join(balsa.ErrFailed, failed)}).expect(t, promote, unknown, "")
	for err, status := range map[error]int{
		&balsa.ChangeError{Reason: balsa.ChangeStale + 1}: http.StatusConflict,
		balsa.ErrUnknownOutcome:                           unknown,
		errors.Join(balsa.ErrClosed, failed):              unknown,
		errors.Join(balsa.ErrFailed, failed):              unknown,
	} {
		(&scriptedGroup{reads: 2, changeErr: err}).expect(t, promote, status, once)
	}
}

// TestRejectedRequestsChangeNothing: each differs in one detail from the last one, which adds a learner.
func TestRejectedRequestsChangeNothing(t *testing.T) {
	const add, login = `{"action": "add", "address": "n9:1", "learner": true, `, "Authorization: Basic YTpi" // a:b
	inBubble(t, func(c *cluster) {
		c.members = c.members[:1]
		n := c.open(1)
		byName := func(name string) balsa.NodeID { return balsa.NodeID(len(name) - 1) }
		h := Handler(n, Options{Authorize: BasicAuth("a", "b"), MemberID: byName})
		time.Sleep(10 * time.Second)
		valid := add + `"name": "third"}`
		for _, test := range []struct {
			line, body, header string
			want               int
		}{
			{"POST /change", valid, "Authorization: Basic eDpi", http.StatusUnauthorized}, // x:b
			{"POST /change", valid, "Authorization: Bearer YTpi", http.StatusUnauthorized},
			{"HEAD /change", valid, "", http.StatusOK},
			{"GET /change", valid, login, http.StatusNotFound},
			{"PUT /change", valid, login, http.StatusNotFound},
			{"POST /", valid, login, http.StatusNotFound},
			{"POST /change?group=1", valid, login, http.StatusBadRequest},
			{"POST /change", add + `"name": "third", "only_if": 1}`, login, http.StatusBadRequest},
			{"POST /change", strings.Repeat(" ", requestBytesMax) + valid, login, http.StatusBadRequest},
			{"POST /change", add + `"name": "0"}`, login, http.StatusBadRequest},
		} {
			method, url, _ := strings.Cut(test.line, " ")
			if w := call(h, method, url, test.body, test.header); w.Code != test.want || len(n.Status().Members) != 1 {
				c.Fatalf("%s with %s: got %d, %s, and %+v", test.line, test.header, w.Code, w.Body, n.Status().Members)
			}
		}
		w := call(h, "POST", "/change", valid, login)
		if got := n.Status().Members; len(got) != 2 || got[1].ID != 4 || got[1].Name != "third" {
			c.Errorf("got %d, %s; members: %+v", w.Code, w.Body, got)
		}
		if header := w.Header(); header.Get("Cache-Control") != "no-store" ||
			header.Get("Cross-Origin-Resource-Policy") != "same-origin" {
			c.Errorf("a cache or another page may read a response with %v", header)
		}
	})
}

// TestRemovalOfAHost: each of its groups would lose a replica, and a host that is down may run one of them.
func TestRemovalOfAHost(t *testing.T) {
	inBubble(t, func(c *cluster) {
		c.members = append(c.members, balsa.Member{ID: 4, Address: "n4:1"}, balsa.Member{ID: 5, Address: "n5:1"})
		var hosts []*balsa.Host
		for _, m := range c.members {
			config := c.config(m.ID)
			config.Members = c.members
			h, err := balsa.OpenHost(c.Context(), config)
			if err != nil {
				c.Fatal(err)
			}
			defer h.Abort()
			hosts = append(hosts, h)
		}
		for i := range 4 { // group 7 is on the hosts 1 and 3, and group 8 on 2 and 4
			members := []balsa.Member{c.members[i%2], c.members[i%2+2]}
			config := balsa.GroupConfig{ID: balsa.GroupID(7 + i%2), Members: members}
			if _, err := balsa.StartGroup(c.Context(), hosts[i], config, machine{}); err != nil {
				c.Fatal(err)
			}
		}
		h := Handler(hosts[0], allowAll)
		time.Sleep(10 * time.Second)
		expect := func(body, want string) {
			c.Helper()
			w := call(h, "POST", "/change", `{"action": "remove", `+body+"}")
			if !strings.Contains(w.Body.String(), want) {
				c.Errorf("%s: got %d: %s", body, w.Code, w.Body)
			}
		}
		expect(`"member": "3"`, "is a member of group 7")
		expect(`"member": "4"`, "is a member of group 8")
		hosts[1].Abort()
		time.Sleep(10 * time.Second)
		expect(`"member": "4"`, "may be a member")
		expect(`"member": "5"`, "may be a member")
		expect(`"member": "2", "force": true`, `{"member":"2"}`)
		c.change(h, "", `"action": "add", "member": "9", "address": "n9:1", "learner": true`, http.StatusOK)
		expect(`"member": "5"`, `{"member":"5"}`) // host 9 has never started, so it runs no group
		if got := fmt.Sprintf("%d", idsOf(h.(*handler).member.first().Status().Members)); got != "[1 3 4 9]" {
			c.Errorf("the hosts are %s", got)
		}
		c.change(h, "?group=0", `"action": "remove", "member": "3"`, http.StatusBadRequest)
		c.change(h, "?group=x", `"action": "remove", "member": "3"`, http.StatusBadRequest)
	})
}
