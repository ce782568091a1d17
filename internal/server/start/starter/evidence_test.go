package starter

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/lifecycle/startup"
	"github.com/balsa-raft/balsa/internal/network/peerkey"
	"github.com/balsa-raft/balsa/internal/network/peerquery"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/internal/server/listener/waiting"
	"github.com/balsa-raft/balsa/raft"
)

// asking is the empty server a, before its first query. Its peers are scripted.
type asking struct {
	*testbed
	s *starter
}

func whileAsking(t *testing.T, name string, edit func(*Config), test func(asking)) {
	t.Run(name, func(t *testing.T) {
		onEmptyTestbed(t, func(p *testbed) {
			c := p.config("a", "a")
			c.Env.Network = p.network.Host("a")
			if edit != nil {
				edit(&c)
			}
			p.must(c.Validate())
			s := &starter{Settings: &c.Settings, Deps: c.Deps, ports: waiting.NewPorts(&c.Settings, c.Deps, nil)}
			s.waiter = s.ports.NewWaiter(p.Context())
			defer s.ports.Close()
			defer s.waiter.ClosePeers()
			s.configureInitial()
			s.step.State.Kind, s.step.Settings.Mode = datadir.Empty, startup.ModeNew
			test(asking{p, s})
		})
	})
}

func (a asking) idOf(name string) raft.NodeID {
	for _, m := range a.s.Members {
		if m.Name == name {
			return raft.NodeID(m.ID)
		}
	}
	return 9
}

// scripted is a server that a text such as "runs b log" describes: what it does, its name, and how it differs from an
// empty initial member.
type scripted struct {
	peerquery.Responder
	asking
	words []string
}

func (p scripted) is(word string) bool { return slices.Contains(p.words, word) }

func (p scripted) version() raft.Index {
	switch {
	case p.is("newer"):
		return 6
	case p.is("log"):
		return 5
	}
	return 0
}

func (p scripted) Describe() lineage.Description {
	d := lineage.Description{
		Phase: lineage.PhaseRunning, Cluster: p.s.Cluster(), Member: p.idOf(p.words[1]), Incarnation: 1,
		Index: p.version(), RequiresKeys: p.is("secured"),
	}
	self := lineage.Listed{ID: p.idOf("a"), Address: "a:2380"}
	if p.is("lost") {
		self.Incarnation = 77
	}
	if p.is("replaced") {
		self.ID = 9
	}
	if !p.is("removed") {
		d.Members = []lineage.Listed{self}
	}
	if p.is("foreign") {
		d.Cluster++
	}
	return d
}

func (p scripted) FindAddress(address string) peerquery.Lookup {
	return p.Describe().FindAddress(address)
}

func (p scripted) FindKey(peerkey.Key) peerquery.Pin {
	return peerquery.Pin{HasKeys: true, IsRequired: p.is("secured")}
}

func (p scripted) serve(conn net.Conn) {
	defer conn.Close()
	h, _ := wire.ReadHello(conn)
	if p.is("slowly") {
		time.Sleep(100 * time.Millisecond)
	}
	d, form := p.Describe(), h.Address
	// These words concern the several queries of 0.8.0, which takes a call for an address.
	isOld := p.is("old") || p.is("stops") || p.is("foreign-later") || p.is("foreign-first")
	if isOld && strings.HasPrefix(form, "+call:") {
		form = "unknown:1"
	}
	var a wire.HelloReply
	var responds bool
	waitsAs := func(phase lineage.Phase) {
		a, responds = peerquery.ServeWaiting(lineage.Description{
			Phase: phase, Cluster: d.Cluster, Member: d.Member, Name: lineage.HashOfName(p.words[1]),
		}, form)
	}
	switch isIdentify := form == ""; p.words[0] {
	case "runs":
		a, _ = peerquery.Serve(p, form)
		responds = !p.is("stops") || !isIdentify
		if p.is("foreign-later") && isIdentify || p.is("foreign-first") && !isIdentify {
			a.ClusterID++
		}
	case "confirms":
		waitsAs(lineage.PhaseEmpty)
	case "restores":
		waitsAs(lineage.PhaseRestoring)
	case "joins":
		waitsAs(lineage.PhaseJoining)
	case "starts":
		waitsAs(lineage.PhaseWaiting)
	case "hangs":
		io.Copy(io.Discard, conn)
	}
	if responds {
		conn.Write(wire.AppendHelloReply(nil, a))
	}
}

// script starts the servers of a list such as "confirms b, -" on the hosts b, c and so on.
func (a asking) script(list string) {
	for i, text := range strings.Split(list, ", ") {
		if text != "-" {
			a.serveAt(string(rune('b'+i)), scripted{asking: a, words: strings.Fields(text)}.serve)
		}
	}
}

func (a asking) serveAt(host string, serve func(net.Conn)) {
	l, err := a.network.Host(host).Listen(a.Context(), "tcp", host+":2380")
	a.must(err)
	a.Cleanup(func() { l.Close() })
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			go serve(conn)
		}
	}()
}

// expectPeers asks once. confirms is whether the server then tells the others that it knows of no data.
func (a asking) expectPeers(want startup.Peers, confirms bool) {
	a.Helper()
	r := a.s.askBeforeBootstrap(a.Context())
	got := r.peers
	if got == startup.None || got == startup.Silent {
		got = unopposed
	}
	confirmation := a.s.bootstrap.confirmation.Load()
	if got != want || (confirmation != nil) != confirms {
		a.Errorf("got %s (%v), and the confirmation %+v; want %s", r.peers, r.cause, confirmation, want)
	}
	c := confirmation
	if c != nil && (c.Member != a.idOf("a") || c.Cluster != a.s.Cluster() || c.Phase != lineage.PhaseEmpty) {
		a.Errorf("the confirmation is %+v", c)
	}
}

// unopposed stands for the responses after which a server bootstraps.
const unopposed = startup.Expected

func TestEvidenceOfInitialMembers(t *testing.T) {
	for want, lists := range map[startup.Peers][]string{
		unopposed: {
			"confirms b, confirms c", "runs b, confirms c", "runs b log, runs c", "confirms b, joins c",
			"runs b log removed, runs c newer",
		},
		startup.Unconfirmed: {
			"-, -", "confirms b, -", "-, confirms c", "runs b log, -", "confirms b, hangs c", "confirms b, starts c",
			"confirms b, restores c",
			// A stale DNS record or a proxy leads to another server.
			"confirms b, confirms b", "confirms c, confirms b", "confirms b, confirms a", "confirms b, confirms x",
			"confirms b, runs b", "runs b log, runs b log", "confirms b, runs x", "confirms b, joins b",
			"runs b newer, runs c log foreign", "confirms b, runs c stops", "confirms b, runs c foreign-later",
			"runs b log, runs c foreign-first",
		},
		startup.Known: {
			"confirms b, runs c log lost", "runs b log, runs c newer lost", "runs b newer lost, -",
			"-, runs c foreign log lost",
		},
		startup.Unlisted:     {"confirms b, runs c log removed", "confirms b, runs c log replaced"},
		startup.OtherCluster: {"confirms b, confirms c foreign", "-, runs c foreign", "-, runs c foreign log"},
	} {
		for _, list := range lists {
			for _, list := range []string{list, regexp.MustCompile(`(\w+ \w)\b`).ReplaceAllString(list, "$1 old")} {
				whileAsking(t, list, nil, func(a asking) {
					a.script(list)
					a.expectPeers(want, want == unopposed || want == startup.Unconfirmed)
				})
			}
		}
	}
}

// TestLateMemberCountsLogs: of five members, the last is down.
func TestLateMemberCountsLogs(t *testing.T) {
	ofFive := func(c *Config) {
		for _, name := range []string{"d", "e"} {
			m := c.InitialCluster[0]
			m.Name, m.PeerURLs = name, []string{"http://" + name + ":2380"}
			c.InitialCluster = append(c.InitialCluster, m)
		}
	}
	for list, want := range map[string]startup.Peers{
		"runs b log, runs c log, runs d log": unopposed,
		"runs b log, runs c log, runs d":     startup.Unconfirmed,
		"runs b log, runs c log, confirms d": startup.Unconfirmed,
		"runs b log, runs c log, joins d":    startup.Unconfirmed,
		"runs b log, runs c log, runs c log": startup.Unconfirmed,
	} {
		whileAsking(t, list, ofFive, func(a asking) {
			a.script(list)
			a.expectPeers(want, true)
		})
	}
}

// TestAnyURLOfAMemberConfirms: c is also listed at the host d.
func TestAnyURLOfAMemberConfirms(t *testing.T) {
	withTwoURLs := func(c *Config) { c.InitialCluster[2].PeerURLs = []string{"http://c:2380", "http://d:2380"} }
	for _, list := range []string{"confirms b, -, confirms c", "confirms b, confirms c, hangs c"} {
		whileAsking(t, list, withTwoURLs, func(a asking) {
			a.script(list)
			a.expectPeers(unopposed, true)
		})
	}
}

// TestPeersStartMeanwhile: the server asks again after it has listened.
func TestPeersStartMeanwhile(t *testing.T) {
	for list, want := range map[string]startup.Peers{"runs b log lost": startup.Known, "runs b, runs c": unopposed} {
		whileAsking(t, list, nil, func(a asking) {
			time.AfterFunc(time.Second, func() { a.script(list) })
			a.expectPeers(want, want == unopposed)
		})
	}
}

// TestConfirmationEnds: once a server has a sign of data, the others must no longer count it.
func TestConfirmationEnds(t *testing.T) {
	whileAsking(t, "a peer knows it", nil, func(a asking) {
		a.expectPeers(startup.Unconfirmed, true)
		a.script("runs b log lost")
		a.expectPeers(startup.Known, false)
	})
	whileAsking(t, "the archive has data", nil, func(a asking) {
		var archiveErr error
		reads := 0
		a.s.bootstrap.checkArchive = func(context.Context) error { reads++; return archiveErr }
		a.script("runs b, confirms c")
		a.expectPeers(unopposed, true)
		archiveErr = errors.New("it has data")
		time.Sleep(archiveInterval)
		a.expectPeers(startup.Unconfirmed, false)
		if a.expectPeers(startup.Unconfirmed, false); reads != 2 {
			a.Errorf("the archive was read %d times", reads)
		}
	})
	for name, test := range map[string]struct {
		step            startup.Step
		confirms, joins bool
	}{
		"still empty":     {emptyWith(startup.Settings{}), true, true},
		"mounted":         {startup.Step{State: datadir.State{Kind: datadir.Usable}}, false, false},
		"unmounted again": {emptyWith(startup.Settings{WasMember: true}), false, false},
		"a placeholder":   {emptyWith(startup.Settings{HasPlaceholder: true}), false, true},
	} {
		whileAsking(t, name, nil, func(a asking) {
			a.script("runs b, confirms c")
			a.expectPeers(unopposed, true)
			a.s.begin(test.step)
			confirms := a.s.bootstrap.confirmation.Load() != nil
			if confirms != test.confirms || a.s.isEmptyJoiner.Load() {
				a.Errorf("it confirms: %t, and as a joiner: %t", confirms, a.s.isEmptyJoiner.Load())
			}
			if test.step.State.Kind == datadir.Empty {
				a.expectPeers(unopposed, test.confirms) // the decision rejects such a directory
			}
			a.s.Existing = true
			if a.s.begin(test.step); a.s.isEmptyJoiner.Load() != test.joins {
				a.Errorf("as a joiner, it confirms: %t", !test.joins)
			}
		})
	}
}

func emptyWith(s startup.Settings) startup.Step {
	s.Mode = startup.ModeNew
	return startup.Step{State: datadir.State{Kind: datadir.Empty}, Settings: s}
}

// TestPreviousPeer: the initial members are all empty, and the server on host d dials while a listens.
func TestPreviousPeer(t *testing.T) {
	same := func(cluster uint64) uint64 { return cluster }
	other := func(cluster uint64) uint64 { return cluster + 1 }
	for name, test := range map[string]struct {
		cluster         func(uint64) uint64
		from, to, there string
		want            startup.Peers
	}{
		"an added member":        {same, "x", "a", "-", startup.Known},
		"it knows the directory": {same, "x", "a", "runs x log lost", startup.Known},
		"it awaits this server":  {same, "x", "a", "runs x log", unopposed},
		"an initial member":      {same, "b", "a", "-", unopposed},
		"for another member":     {same, "x", "b", "-", startup.Unconfirmed},
		"it has removed this":    {same, "x", "b", "runs x log removed", startup.Unlisted},
		"an unrelated cluster":   {other, "x", "x", "runs x log foreign replaced lost", startup.Unconfirmed},
		"that has no data":       {other, "x", "x", "runs x foreign", unopposed},
		"a restored cluster":     {other, "x", "a", "runs x log foreign lost", startup.Known},
		"a recovered cluster": {
			func(c uint64) uint64 { return lineage.RecoveredID(c, 1) }, "x", "a", "runs x log foreign",
			startup.OtherCluster,
		},
	} {
		whileAsking(t, name, nil, func(a asking) {
			a.script("confirms b, confirms c, " + test.there)
			time.AfterFunc(time.Second, func() {
				conn, err := a.network.Host("d").DialContext(a.Context(), "tcp", "a:2380")
				if err != nil {
					a.Error(err)
					return
				}
				defer conn.Close()
				conn.Write(wire.AppendHello(nil, wire.Hello{
					ClusterID: test.cluster(a.s.Cluster()), From: a.idOf(test.from), To: a.idOf(test.to),
					Address: "d:2380",
				}))
				wire.ReadHelloReply(conn)
			})
			a.expectPeers(test.want, test.want == unopposed)
		})
	}
}

func TestPeersRequireKeys(t *testing.T) {
	for list, want := range map[string]bool{
		"-, -": false, "runs b, runs c": false, "runs b secured foreign, runs c": false,
		"runs b, runs c secured": true, "hangs b, runs c secured": true,
		"runs b, runs c secured slowly": true, "runs b secured foreign, runs c secured slowly": true,
	} {
		whileAsking(t, list, nil, func(a asking) {
			a.script(list)
			if got := a.s.peersRequireKeys(a.Context(), a.s.others()); got != want {
				a.Errorf("got %t", got)
			}
		})
	}
}

// TestLoginEndpoints: b and d run 0.8.0, and both list these members. The settings name only b.
func TestLoginEndpoints(t *testing.T) {
	const members = `[{"peerURLs":["http://c:2380"],"clientURLs":["https://c:2379"]},
		{"peerURLs":["http://b:2380"],"clientURLs":["http://x:2379","http://b:2379","https://x:2379"]},
		{"peerURLs":["http://d:2380"],"clientURLs":["http://d:2379","https://d:2379"]}]`
	whileAsking(t, "listed", nil, func(a asking) {
		own, theirs := peerkey.NewSecret(peerkey.NewSeed()), peerkey.NewSecret(peerkey.NewSeed())
		for _, host := range []string{"b", "d"} {
			a.serveAt(host, func(conn net.Conn) {
				defer conn.Close()
				head := make([]byte, 1024)
				if conn.Read(head); strings.HasPrefix(string(head), "GET") {
					fmt.Fprint(conn, "HTTP/1.0 200 OK\r\n\r\n", members)
					return
				}
				proved, _, _ := theirs.Challenge(conn)
				proved.Write(wire.AppendHelloReply(nil, wire.HelloReply{Verdict: wire.UnknownSender}))
			})
		}
		at := func(address string) map[string]peerkey.Key { return map[string]peerkey.Key{address: theirs.Key} }
		got := a.s.loginEndpoints(a.Context(), []string{"d:2380", "c:2380", "b:2380"})
		if !slices.Equal(got, []string{"http://b:2379", "https://x:2379"}) {
			a.Errorf("the password goes to %q", got)
		}
		if err := a.s.authorizeKey(a.Context(), 1, own, at("d:2380")); !errors.Is(err, errNoEndpoint) {
			a.Errorf("without a named peer: %v", err)
		}
		port := &scriptedPort{}
		a.servePort(port, a.listenAtB("2379"))
		err := a.s.authorizeKey(a.Context(), 1, own, at("b:2380"))
		if err != nil || len(port.recorded()) != 2 {
			a.Errorf("with a named peer: %v, after %q", err, port.recorded())
		}
	})
}

// TestAddedElsewhere: only an unrelated cluster that awaits a new member at this URL stops the old member.
func TestAddedElsewhere(t *testing.T) {
	for text, want := range map[string]bool{
		"runs b log foreign replaced": true, "-": false, "runs b log replaced": false,
		"runs b foreign replaced": false, "runs b log foreign": false, "runs b log foreign removed": false,
		"runs b log foreign replaced lost": false,
	} {
		whileAsking(t, text, nil, func(a asking) {
			a.script(text)
			var dir datadir.State
			dir.ClusterID, dir.Member = a.s.Cluster(), a.idOf("a")
			if err := a.s.checkNotAddedElsewhere(a.Context(), dir); (err != nil) != want {
				a.Errorf("got %v", err)
			}
		})
	}
}

// TestOnlyVerifiedTLSJoinsAtThePeerPort: it never falls back to plaintext, where any server could respond.
func TestOnlyVerifiedTLSJoinsAtThePeerPort(t *testing.T) {
	for peerTLS, want := range map[*node.TLS]bool{nil: false, {Unverified: true}: false, {OrClear: true}: true} {
		whileAsking(t, fmt.Sprint(want), nil, func(a asking) {
			a.s.PeerTLS = peerTLS
			if d := a.s.certifiedDialer(); (d != nil) != want || want && (d.TLS.OrClear || !peerTLS.OrClear) {
				a.Errorf("with %+v, the dialer is %+v", peerTLS, d)
			}
		})
	}
}
