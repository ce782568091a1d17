package starter

import (
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/crypto/bcrypt"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/network/peerkey"
	"github.com/balsa-raft/balsa/internal/network/peerquery"
	"github.com/balsa-raft/balsa/internal/network/transport"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/internal/protocol/stamp"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/internal/server/etcdapi/dial"
	"github.com/balsa-raft/balsa/internal/server/settings"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/transport/memnet"
)

// secured is a testbed whose clients must log in, and whose peers have no certificates.
type secured struct {
	*testbed
	token string
}

func onSecured(t *testing.T, test func(*secured)) {
	t.Parallel()
	onTestbed(t, func(p *testbed) {
		s := &secured{testbed: p}
		s.enableAuth("a")
		test(s)
	})
}

func (s *secured) call(at, path, body string) string {
	s.Helper()
	response, request := httptest.NewRecorder(), httptest.NewRequest("POST", "/v3/"+path, strings.NewReader(body))
	if s.token != "" {
		request.Header.Set("Authorization", s.token)
	}
	s.members[at].Calls().ServeHTTP(response, request)
	if response.Code != http.StatusOK {
		s.Fatalf("%s at %s: %s", path, at, response.Body)
	}
	return response.Body.String()
}

// hashOf returns a JSON value.
func (s *secured) hashOf(password string) string {
	hash, err := bcrypt.GenerateFromPassword([]byte(password), bcrypt.MinCost)
	s.must(err)
	encoded, _ := json.Marshal(hash)
	return string(encoded)
}

func (s *secured) enableAuth(at string) {
	s.Helper()
	s.call(at, "auth/user/add", `{"name":"root","hashedPassword":`+s.hashOf("secret")+`}`)
	s.call(at, "auth/role/add", `{"name":"root"}`)
	s.call(at, "auth/user/grant", `{"user":"root","role":"root"}`)
	s.call(at, "auth/enable", `{}`)
	var login struct{ Token string }
	s.must(json.Unmarshal([]byte(s.call(at, "auth/authenticate", `{"name":"root","password":"secret"}`)), &login))
	s.token = login.Token
	s.call(at, "kv/put", `{"key":"aw=="}`)
}

func withLogin(c Config) Config {
	c.JoinLogin = &dial.Login{User: "root", Password: "secret"}
	return c
}

// add adds a member at a host, and returns the configuration of its server.
func (s *secured) add(at, host string) Config {
	s.call(at, "cluster/member/add", fmt.Sprintf(`{"peerURLs":["http://%s:2380"]}`, host))
	c := s.config(host, host)
	c.Existing = true
	c.InitialCluster = []settings.Member{
		{Name: at, PeerURLs: []string{"http://" + at + ":2380"}}, {Name: host, PeerURLs: c.PeerURLs},
	}
	return c
}

func (s *secured) join(at, host string) {
	s.Helper()
	_, err := s.openAll(s.add(at, host))
	s.must(err)
}

func (s *secured) remove(at, name string) {
	s.call(at, "cluster/member/remove", fmt.Sprintf(`{"ID":"%d"}`, uint64(s.members[name].Status().ID)))
}

func (s *secured) makeLeader(name string) {
	s.Helper()
	target := s.members[name].Status()
	for other, m := range s.members {
		if st := m.Status(); st.ID == target.Leader && other != name {
			s.call(other, "maintenance/transfer-leadership", fmt.Sprintf(`{"targetID":"%d"}`, uint64(target.ID)))
		}
	}
	time.Sleep(time.Second)
	if got := s.members[name].Status().Leader; got != target.ID {
		s.Fatalf("the leader is %x, not %s", got, name)
	}
}

// expectServing fails unless each of the members commits a write.
func (s *secured) expectServing(names ...string) {
	s.Helper()
	for _, name := range names {
		s.call(name, "kv/put", `{"key":"aw=="}`)
	}
}

// impostor is a transport without a key, which claims to be a member.
type impostor struct {
	*transport.Transport
	received atomic.Int64
}

func (i *impostor) Receive(_ raft.NodeID, batch []wire.Packet) { i.received.Add(int64(len(batch))) }
func (*impostor) Stamps() stamp.Tracker                        { return nil }
func (i *impostor) Unreachable(raft.NodeID)                    {}
func (i *impostor) Rejected(raft.NodeID, wire.Verdict, string) {}

// impersonate starts an impostor with all that the peer port reveals.
func (s *secured) impersonate(host string, cluster uint64, self node.Member, peers ...string) *impostor {
	c := transport.Config{
		ID: self.ID, ClusterID: cluster, Incarnation: self.Incarnation, Listen: host + ":2380",
		Network: s.network.Host(host), Logger: slog.New(slog.DiscardHandler), Peers: map[raft.NodeID]string{},
	}
	for _, name := range peers {
		c.Peers[s.members[name].Status().ID] = name + ":2380"
	}
	c.Serve = func(form string) (wire.HelloReply, bool) {
		a := wire.HelloReply{Verdict: wire.QueryResult, ClusterID: cluster, Member: self.ID, At: 1 << 20}
		a.Incarnation = self.Incarnation
		if strings.HasPrefix(form, "+key:") { // it claims to be pinned, and to have a leader
			a.Incarnation = 0b1111
		}
		return a, true
	}
	i := &impostor{}
	var err error
	i.Transport, err = transport.Listen(c, i)
	s.must(err)
	s.Cleanup(func() { i.Close() })
	return i
}

func (s *secured) listing(name string) (cluster uint64, m node.Member) {
	st := s.members[name].Status()
	return st.Cluster, st.Members[slices.IndexFunc(st.Members, func(m node.Member) bool { return m.ID == st.ID })]
}

// expectShutOut has the impostor depose the leader, and fails if that works or the impostor gets any packet.
func (s *secured) expectShutOut(i *impostor, names ...string) {
	s.Helper()
	i.received.Store(0)
	for range 10 {
		for _, name := range names {
			i.Send(s.members[name].Status().ID, wire.Packet{Group: 1, Message: raft.AppendEntries{Term: 1000}})
		}
		time.Sleep(500 * time.Millisecond)
	}
	for _, name := range names {
		if term := s.members[name].Status().Term; term >= 1000 {
			s.Fatalf("%s has taken the term %d from the impostor", name, term)
		}
	}
	if n := i.received.Load(); n > 0 {
		s.Fatalf("the impostor has received %d packets", n)
	}
	i.Close()
}

func TestImpostorOfAStoppedMember(t *testing.T) {
	onSecured(t, func(s *secured) {
		cluster, c := s.listing("c")
		s.members["c"].Close()
		s.expectShutOut(s.impersonate("c", cluster, c, "a", "b"), "a", "b")
		s.expectShutOut(s.impersonate("x", cluster, node.Member{ID: 77, Incarnation: 1}, "a", "b"), "a", "b")
		s.start("c")
		s.expectServing("a", "b", "c")
	})
}

// TestImpostorBeforeAuthEnable: its connections are open, and the member that it imitates misses the command.
func TestImpostorBeforeAuthEnable(t *testing.T) {
	t.Parallel()
	onTestbed(t, func(p *testbed) {
		s := &secured{testbed: p}
		cluster, c := s.listing("c")
		s.members["c"].Close()
		i := s.impersonate("c", cluster, c, "a", "b")
		time.Sleep(3 * time.Second)
		if i.received.Load() == 0 {
			s.Fatal("the impostor does not work even without authentication")
		}
		s.enableAuth("a")
		time.Sleep(time.Second)
		s.expectShutOut(i, "a", "b")
		s.start("c")
		s.expectServing("a", "b", "c")
	})
}

// TestImpostorAfterARestart: a member without a leader has not applied the command that enables authentication.
func TestImpostorAfterARestart(t *testing.T) {
	onSecured(t, func(s *secured) {
		cluster, c := s.listing("c")
		for _, m := range s.members {
			m.Close()
		}
		a := s.config("a", "a")
		a.Env.Network = s.network.Host("a")
		m, err := a.open(s.Context())
		s.must(err)
		defer m.Close()
		s.members["a"] = m
		s.expectShutOut(s.impersonate("c", cluster, c, "a"), "a")
	})
}

// TestDirectoryWithoutItsKey: a server with another key gets nothing, although it has the member's identity.
func TestDirectoryWithoutItsKey(t *testing.T) {
	onSecured(t, func(s *secured) {
		s.members["c"].Close()
		s.must(os.Remove(filepath.Join(s.root, "c", "member", "peer-key")))
		s.start("c") // with the copy of the file
		s.members["c"].Close()
		s.must(os.RemoveAll(filepath.Join(s.root, "c", "member", "peer-key")))
		s.must(os.Remove(filepath.Join(s.root, "c", "member", "mirror", "peer-key")))
		if _, err := s.openWithin(10*time.Second, s.config("c", "c")); err == nil {
			s.Fatal("the server is ready")
		}
		s.expectServing("a", "b")
	})
}

// TestImpostorOfARecovery: a member stops permanently if it finds the successor of its cluster at a peer's address.
func TestImpostorOfARecovery(t *testing.T) {
	onSecured(t, func(s *secured) {
		cluster, c := s.listing("c")
		s.members["c"].Close()
		s.expectShutOut(s.impersonate("c", lineage.RecoveredID(cluster, 1), c, "a", "b"), "a", "b")
		s.expectServing("a", "b")
	})
}

func TestReplacementWithoutALogin(t *testing.T) {
	onSecured(t, func(s *secured) {
		cluster, before := s.listing("c")
		s.members["c"].Close()
		s.must(os.Rename(filepath.Join(s.root, "c"), filepath.Join(s.root, "original")))
		c := s.config("c", "c")
		c.AutoReplace = true
		if _, err := s.openWithin(20*time.Second, c); err == nil {
			s.Fatal("the server is ready")
		}
		dialer := transport.Config{Network: s.network.Host("c")}
		for _, name := range []string{"a", "b"} {
			request := peerquery.Replace{Member: before.ID, Cluster: cluster, Incarnation: 5}
			if _, err := peerquery.At(s.Context(), dialer, name+":2380").Replace(request); err == nil {
				s.Errorf("%s has served a request without a key", name)
			}
			other := peerkey.NewSecret(peerkey.NewSeed())
			peer := peerquery.KeyHolder(s.Context(), dialer, other, name+":2380", new(peerkey.Key))
			if _, err := peer.Replace(request); err == nil {
				s.Errorf("%s has served a request with another key", name)
			}
		}
		s.copy("original", "c")
		s.start("c")
		if _, after := s.listing("c"); after != before {
			s.Errorf("the member was %+v, and is %+v", before, after)
		}
	})
}

func TestReplacementWithALogin(t *testing.T) {
	for name, endpoints := range map[string][]string{"with join": {"a:2379", "b:2379"}, "without join": nil} {
		t.Run(name, func(t *testing.T) {
			onSecured(t, func(s *secured) {
				s.members["c"].Close()
				c := withLogin(s.config("c", "c"))
				c.AutoReplace, c.JoinEndpoints = true, endpoints
				s.must(os.RemoveAll(c.Dir))
				_, err := s.openAll(c)
				s.must(err)
				s.expectVoters(s.members["c"], 3)
				s.expectServing("c")
			})
		})
	}
}

// TestLoginStaysAtTheNamedHosts: without --join, the members' advertised URLs are not the operator's word.
func TestLoginStaysAtTheNamedHosts(t *testing.T) {
	onSecured(t, func(s *secured) {
		for _, name := range []string{"a", "b"} {
			s.members[name].Close()
			c := s.config(name, name)
			c.AdvertiseClientURLs = []string{"http://x:2379"}
			_, err := s.openAll(c)
			s.must(err)
		}
		l, err := s.network.Host("x").Listen(s.Context(), "tcp", "x:2379")
		s.must(err)
		defer l.Close()
		go func() {
			if conn, err := l.Accept(); err == nil {
				s.Error("the server has dialed the advertised URL")
				conn.Close()
			}
		}()
		s.members["c"].Close()
		c := withLogin(s.config("c", "c"))
		c.AutoReplace = true
		s.must(os.RemoveAll(c.Dir))
		_, err = s.openAll(c)
		s.must(err)
		s.expectDryRun("c", works)
	})
}

func TestRunningMemberKeepsItsKey(t *testing.T) {
	onSecured(t, func(s *secured) {
		for _, name := range []string{"a", "c"} {
			body := fmt.Sprintf(`{"ID":"%d"}`, uint64(s.members[name].Status().ID))
			request := httptest.NewRequest("POST", "/v3/cluster/member/update", strings.NewReader(body))
			request.Header.Set("Authorization", s.token)
			request.Header.Set("Grpc-Metadata-"+peerkey.Metadata, string(peerkey.NewSecret(peerkey.NewSeed()).Key))
			response := httptest.NewRecorder()
			s.members["a"].Calls().ServeHTTP(response, request)
			if !strings.Contains(response.Body.String(), "is running with its data directory") {
				s.Errorf("%s: %s", name, response.Body)
			}
		}
	})
}

// TestReplacementKeepsTheKey: a reverted directory still proves that its server is the member.
func TestReplacementKeepsTheKey(t *testing.T) {
	onSecured(t, func(s *secured) {
		s.members["c"].Close()
		s.copy("c", "copy")
		s.start("c")
		s.expectServing("c")
		time.Sleep(time.Second)
		_, before := s.listing("c")
		s.members["c"].Close()
		s.copy("copy", "c")
		c := s.config("c", "c")
		c.AutoReplace = true
		_, err := s.openAll(c)
		s.must(err)
		if _, after := s.listing("c"); after.Incarnation == before.Incarnation || after.Name != before.Name {
			s.Errorf("the member was %+v, and is %+v", before, after)
		}
	})
}

// TestAddedMemberIsAdmittedAtItsURL: its ID is no secret, so it must not suffice from another address.
func TestAddedMemberIsAdmittedAtItsURL(t *testing.T) {
	onSecured(t, func(s *secured) {
		d := s.add("a", "d")
		elsewhere := d
		elsewhere.Dir, elsewhere.ListenPeer = filepath.Join(s.root, "x"), "x:2380"
		elsewhere.ListenClients = []string{"x:2379"}
		s.network.Host("d")
		if _, err := s.openWithin(10*time.Second, elsewhere); err == nil {
			s.Fatal("a server at another address is ready")
		}
		_, err := s.openAll(d)
		s.must(err)
		s.expectVoters(s.members["d"], 4)
		cluster, listed := s.listing("d")
		s.members["d"].Close()
		s.expectShutOut(s.impersonate("d", cluster, listed, "a", "b"), "a", "b")
	})
}

// TestEmptyMemberAwaitsTheCluster: a new member must not take its log from the first process that dials it.
func TestEmptyMemberAwaitsTheCluster(t *testing.T) {
	onSecured(t, func(s *secured) {
		d := s.add("a", "d")
		d.Env.Network = s.network.Host("d")
		for _, name := range []string{"a", "b", "c"} {
			s.network.OneWay(name, "d", memnet.Link{Delay: 400 * time.Millisecond})
		}
		m, err := d.open(s.Context())
		s.must(err)
		defer m.Close()
		s.members["d"] = m
		cluster, _ := s.listing("a")
		s.expectShutOut(s.impersonate("x", cluster, node.Member{ID: 77, Incarnation: 1}, "d"), "d")
	})
}

// TestMemberMissesItsLeadersAddition: it learns the leader's key from a member that it knows.
func TestMemberMissesItsLeadersAddition(t *testing.T) {
	onSecured(t, func(s *secured) {
		s.join("a", "d")
		s.members["c"].Close()
		s.remove("a", "d")
		s.call("a", "cluster/member/add", `{"peerURLs":["http://e:2380"],"isLearner":true}`)
		e := withLogin(s.joining("e"))
		e.Name, e.JoinEndpoints = "e", []string{"a:2379"}
		_, err := s.openAll(e)
		s.must(err)
		s.call("a", "cluster/member/promote", fmt.Sprintf(`{"ID":"%d"}`, uint64(s.members["e"].Status().ID)))
		s.makeLeader("e")
		s.start("c")
		s.expectServing("c")
	})
}

// TestRemovalOfAMemberThatMissedAuthEnable: only its own dials show it that keys are required.
func TestRemovalOfAMemberThatMissedAuthEnable(t *testing.T) {
	t.Parallel()
	onTestbed(t, func(p *testbed) {
		s := &secured{testbed: p}
		s.members["c"].Close()
		time.Sleep(3 * time.Second)
		s.enableAuth("a")
		s.remove("a", "c")
		time.Sleep(time.Minute)
		if _, err := s.open(s.config("c", "c")); !errors.Is(err, balsa.ErrRemoved) {
			s.Errorf("got %v", err)
		}
	})
}

// TestMajorityWithAnUnknownMember: no member that c knows is running, but one of them has signed the new member's pin.
func TestMajorityWithAnUnknownMember(t *testing.T) {
	onSecured(t, func(s *secured) {
		s.members["c"].Close()
		time.Sleep(3 * time.Second)
		d := withLogin(s.joining("d"))
		d.Name, d.JoinEndpoints = "d", []string{"a:2379"}
		d.AutoReplace = false
		s.call("a", "cluster/member/add", `{"peerURLs":["http://d:2380"],"isLearner":true}`)
		_, err := s.openAll(d)
		s.must(err)
		s.call("a", "cluster/member/promote", fmt.Sprintf(`{"ID":"%d"}`, uint64(s.members["d"].Status().ID)))
		s.remove("b", "a")
		time.Sleep(5 * time.Second)
		s.members["a"].Close()
		s.members["b"].Close()
		s.start("c")
		s.expectServing("c", "d")
	})
}

func TestRemovalWithKeys(t *testing.T) {
	onSecured(t, func(s *secured) {
		s.join("a", "d")
		s.makeLeader("d")
		cluster, d := s.listing("d")
		s.remove("d", "d")
		time.Sleep(5 * time.Second)
		if err := s.members["d"].Err(); !errors.Is(err, balsa.ErrRemoved) {
			s.Errorf("the leader that has removed itself: %v", err)
		}
		s.members["d"].Close()
		s.expectShutOut(s.impersonate("d", cluster, d, "a", "b"), "a", "b")

		s.members["c"].Close()
		time.Sleep(3 * time.Second)
		s.remove("a", "c")
		time.Sleep(time.Minute)
		if _, err := s.open(s.config("c", "c")); !errors.Is(err, balsa.ErrRemoved) {
			s.Errorf("the member that was removed while it was down: %v", err)
		}
	})
}
