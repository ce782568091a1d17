package starter

import (
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/certs"
	"github.com/balsa-raft/balsa/internal/dev/testkit/testcerts"
	"github.com/balsa-raft/balsa/internal/diagnosis"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/etcdapi/dial"
	"github.com/balsa-raft/balsa/internal/server/etcdapi/grpcjson"
	"github.com/balsa-raft/balsa/transport/memnet"
)

// distant is a testbed with one round-trip time between all hosts, and the timers that the manual gives for it.
type distant struct {
	secured
	roundTrip time.Duration
	tls       *node.TLS
}

// How peers authenticate.
const peerKeys, mutualTLS, keysInTLS = "peer keys", "mTLS", "peer keys in TLS"

func onDistant(t *testing.T, roundTrip time.Duration, protection string, test func(*distant)) {
	onEmptyTestbed(t, func(p *testbed) {
		d := &distant{secured: secured{testbed: p}, roundTrip: roundTrip}
		hosts := []string{"a", "b", "c", "d"}
		for i, from := range hosts {
			for _, to := range hosts[:i] {
				p.network.BothWays(from, to, memnet.Link{Delay: roundTrip / 2})
			}
		}
		if protection != peerKeys {
			pki := testcerts.NewPKI(p.T)
			pki.Issue("alice", hosts...)
			files := pki.Files(certs.Config{CA: pki.Path("ca.crt"), Members: true})
			d.tls = &node.TLS{Accept: files.Accept(), Dial: files.Dial(""), Unverified: protection == keysInTLS}
		}
		test(d)
	})
}

// tuned returns c with the testbed's timers and TLS.
func (d *distant) tuned(c Config) Config {
	if d.roundTrip > 300*time.Millisecond {
		c.HeartbeatInterval, c.ElectionTimeout = d.roundTrip, 10*d.roundTrip
	}
	c.PeerTLS = d.tls
	return c
}

// startAll fails unless all servers become ready.
func (d *distant) startAll(configs ...Config) {
	d.Helper()
	members, errs := make([]*Member, len(configs)), make(chan error)
	for i, c := range configs {
		go func() {
			var err error
			members[i], err = d.openWithin(200*d.roundTrip, d.tuned(c))
			errs <- err
		}()
	}
	for range configs {
		if err := <-errs; err != nil {
			d.Error(err)
		}
	}
	if d.Failed() {
		d.FailNow()
	}
	for i, c := range configs {
		d.members[c.Name] = members[i]
	}
}

// expectLogins fails unless the token from each member works at the next one, at the first attempt.
func (d *distant) expectLogins(names ...string) {
	d.Helper()
	for i, name := range names {
		var login struct{ Token string }
		d.token = ""
		response := d.call(name, "auth/authenticate", `{"name":"root","password":"secret"}`)
		d.must(json.Unmarshal([]byte(response), &login))
		d.token = login.Token
		d.expectServing(names[(i+1)%len(names)])
	}
}

// survey makes the doctor's call, on the member's own host.
func (d *distant) survey(at string) (survey diagnosis.Survey) {
	d.Helper()
	var c Config
	if c.Env.Network = d.network.Host(at); d.token != "" {
		c = withLogin(c)
	}
	conn, err := dial.Dialer{Timeout: time.Second, Env: c.Env}.Endpoint(d.Context(), at+":2379",
		c.JoinLogin.DialOptions()...)
	d.must(err)
	defer conn.Close()
	d.must(grpcjson.Call(d.Context(), conn, diagnosis.MethodSurvey, struct{}{}, &survey))
	return survey
}

// expectReports fails unless one survey reaches all members.
func (d *distant) expectReports(at string, members int) {
	d.Helper()
	survey := d.survey(at)
	for _, o := range survey.Observations {
		if o.Report == nil || o.LargePacketsLostFrom != 0 {
			d.Errorf("survey at %s: %+v", at, o)
		}
	}
	if len(survey.Observations) != members {
		d.Errorf("survey at %s has %d members, want %d", at, len(survey.Observations), members)
	}
}

func TestDistantClusterWithAuthentication(t *testing.T) {
	for protection, roundTrip := range map[string]time.Duration{
		peerKeys: 600 * time.Millisecond, mutualTLS: 600 * time.Millisecond, keysInTLS: 300 * time.Millisecond,
	} {
		t.Run(fmt.Sprint(roundTrip, ", ", protection), func(t *testing.T) {
			t.Parallel()
			onDistant(t, roundTrip, protection, (*distant).runLifeCycle)
		})
	}
}

func (d *distant) runLifeCycle() {
	d.startAll(d.config("a", "a"), d.config("b", "b"), d.config("c", "c"))
	d.enableAuth("a")
	time.Sleep(40 * d.roundTrip) // the members reconnect, and may elect another leader
	d.expectLogins("a", "b", "c")

	d.members["c"].Close()
	d.startAll(d.config("c", "c"))
	d.expectLogins("c", "a")

	joining := withLogin(d.config("d", "d"))
	joining.InitialCluster, joining.JoinEndpoints = nil, []string{"a:2379"}
	d.startAll(joining)
	d.expectLogins("d", "b")

	d.wipe("b")
	replacing := withLogin(d.config("b", "b"))
	replacing.AutoReplace, replacing.JoinEndpoints = true, []string{"a:2379"}
	d.startAll(replacing)
	d.expectLogins("b", "c")
	d.expectReports("c", 4)

	d.call("c", "auth/disable", `{}`)
	d.token = ""
	d.expectServing("a", "b", "c", "d")
}

// TestSilentConnectionIsClosed: the time that a distant peer gets for its handshake is not for anybody who connects.
func TestSilentConnectionIsClosed(t *testing.T) {
	onDistant(t, time.Second, peerKeys, func(d *distant) {
		expectClosed := func(state string) {
			conn, err := d.network.Host("stranger").DialContext(d.Context(), "tcp", "a:2380")
			d.must(err)
			defer conn.Close()
			began := time.Now()
			io.Copy(io.Discard, conn)
			if took := time.Since(began); took > 2*time.Second {
				d.Errorf("a %s server has closed the connection after %v", state, took)
			}
		}
		a := d.startOpening(d.tuned(d.config("a", "a")))
		time.Sleep(time.Minute)
		expectClosed("waiting")
		d.startAll(d.config("b", "b"), d.config("c", "c"))
		a.expectReady()
		expectClosed("running")
	})
}

// TestSurveyDoesNotWaitForADeadNeighbor: a long election timeout on a LAN must not make the doctor time out.
func TestSurveyDoesNotWaitForADeadNeighbor(t *testing.T) {
	onDistant(t, time.Second, peerKeys, func(d *distant) {
		for _, link := range []string{"a b", "a c", "b c"} {
			from, to, _ := strings.Cut(link, " ")
			d.network.BothWays(from, to, memnet.Link{Delay: time.Millisecond})
		}
		d.startAll(d.config("a", "a"), d.config("b", "b"), d.config("c", "c"))
		d.network.BothWays("a", "c", memnet.Link{Down: true})
		began := time.Now()
		d.survey("a")
		if took := time.Since(began); took > diagnosis.ReportTimeout {
			d.Errorf("the survey took %v", took)
		}
	})
}
