package starter

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/balsa-raft/balsa/certs"
	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
	"github.com/balsa-raft/balsa/internal/dev/testkit/testcerts"
	"github.com/balsa-raft/balsa/internal/diagnosis"
	"github.com/balsa-raft/balsa/internal/network/peerkey"
	"github.com/balsa-raft/balsa/internal/network/peerquery"
	"github.com/balsa-raft/balsa/internal/network/transport"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/etcdapi/dial"
	"github.com/balsa-raft/balsa/internal/server/etcdapi/grpcjson"
	"github.com/balsa-raft/balsa/internal/server/etcdapi/keyrequest"
	"github.com/balsa-raft/balsa/internal/server/settings"
	"github.com/balsa-raft/balsa/transport/memnet"
)

// dryRunOf returns the result in a member's report.
func (s *secured) dryRunOf(name string) *diagnosis.AutoReplace {
	s.Helper()
	conn, err := grpc.NewClient("passthrough:///member", append(withLogin(Config{}).JoinLogin.DialOptions(),
		grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(func(ctx context.Context, at string) (net.Conn, error) {
			return s.members[name].Dial(ctx, at)
		}))...)
	s.must(err)
	defer conn.Close()
	var survey diagnosis.Survey
	s.must(grpcjson.Call(s.Context(), conn, diagnosis.MethodSurvey, struct{}{}, &survey))
	for _, o := range survey.Observations {
		if o.Report != nil && o.Report.Name == name {
			return o.Report.AutoReplace
		}
	}
	s.Fatalf("%s has no report", name)
	return nil
}

const works, unknown condition.Kind = "works", "unknown"

// expectDryRun lets time pass first.
func (s *secured) expectDryRun(name string, want condition.Kind) {
	s.Helper()
	time.Sleep(10 * time.Second)
	r := s.dryRunOf(name)
	got := cmp.Or(r.Missing, unknown)
	if r.Works {
		got = works
	}
	if got != want {
		s.Fatalf("the dry run of %s is %+v, want %s", name, r, want)
	}
}

func (s *secured) restart(c Config) {
	s.Helper()
	s.members[c.Name].Close()
	_, err := s.openAll(c)
	s.must(err)
}

// serverCertificate returns the files of a member whose clients need a certificate. Its own is for servers only.
func serverCertificate(pki *testcerts.PKI, name, host string) certs.Config {
	template := &x509.Certificate{DNSNames: []string{host}, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}}
	template.Subject.CommonName = name
	pair, err := pki.CA.Renew(template, time.Hour)
	if err != nil {
		pki.T.Fatal(err)
	}
	pki.Write(host+".crt", pair.Cert)
	pki.Write(host+".key", pair.Key)
	return certs.Config{Cert: pki.Path(host + ".crt"), Key: pki.Path(host + ".key"), CA: pki.Path("ca.crt")}
}

func (p *testbed) withCertificate(c Config, config certs.Config) Config {
	files, err := certs.Load(config)
	p.must(err)
	c.ClientTLS, c.JoinTLS, c.ClientCertAuth = files.Accept(), files.Dial, true
	c.Certificates = map[string]func() []*x509.Certificate{"client": files.Certificates}
	c.ListenClients = []string{"https://" + c.ListenClients[0]}
	c.AdvertiseClientURLs = c.ListenClients
	return c
}

func initialCluster(names ...string) (all []settings.Member) {
	for _, name := range names {
		all = append(all, settings.Member{Name: name, PeerURLs: []string{"http://" + name + ":2380"}})
	}
	return all
}

// TestDryRunPredictsTheReplacement: in each setup, c checks its settings, and then loses its data directory.
func TestDryRunPredictsTheReplacement(t *testing.T) {
	login := func(user, password string) func(*Config) {
		return func(c *Config) { c.JoinLogin = &dial.Login{User: user, Password: password} }
	}
	join := func(urls ...string) func(*Config) {
		return func(c *Config) { c.InitialCluster, c.JoinEndpoints = nil, urls }
	}
	existing := func(names ...string) func(*Config) {
		return func(c *Config) { c.InitialCluster, c.Existing = initialCluster(names...), true }
	}
	movedURL := func(c *Config) { c.PeerURLs = []string{"http://c:9"} }
	root, others := login("root", "secret"), join("http://a:2379", "http://b:2379")
	ann, withTLS := login("ann", "secret"), join("https://a:2379")
	type edits = []func(*Config)
	for name, test := range map[string]struct {
		passwords, isFounder bool
		certificate          string // the host in that of c, if clients need one
		edits                edits
		want                 condition.Kind
	}{
		"no protection":    {want: works},
		"root's login":     {passwords: true, edits: edits{root}, want: works},
		"no login":         {passwords: true, want: condition.NoLogin},
		"a wrong password": {passwords: true, edits: edits{login("root", "old")}, want: condition.NoLogin},
		"another user":     {passwords: true, edits: edits{ann}, want: condition.NoLogin},

		"join":                   {edits: edits{others}, want: works},
		"join as root":           {passwords: true, edits: edits{others, root}, want: works},
		"join without a login":   {passwords: true, edits: edits{others}, want: condition.NoLogin},
		"join as another user":   {passwords: true, edits: edits{others, ann}, want: condition.NoLogin},
		"join itself":            {edits: edits{join("http://c:2379")}, want: condition.NoPeer},
		"join itself and others": {edits: edits{join("http://c:2379", "http://b:2379")}, want: works},
		"join a dead host":       {edits: edits{join("http://c:2379", "http://x:2379")}, want: condition.NoPeer},

		"one current member":   {passwords: true, edits: edits{existing("a", "x", "c"), root}, want: works},
		"only removed members": {edits: edits{existing("x", "c")}, want: condition.NoPeer},
		"another peer URL":     {edits: edits{existing("a", "b"), movedURL}, want: condition.Unlisted},

		"a founder":                   {isFounder: true, want: works},
		"a founder with passwords":    {isFounder: true, passwords: true, edits: edits{root}, want: condition.NoPeer},
		"a founder that joins":        {isFounder: true, passwords: true, edits: edits{others, root}, want: works},
		"a founder with certificates": {isFounder: true, certificate: "c", want: works},

		"a server certificate":     {certificate: "c", want: works},
		"one for another host":     {certificate: "x", want: condition.NoClientCert},
		"one with root's login":    {certificate: "c", passwords: true, edits: edits{root}, want: works},
		"one with the name root":   {certificate: "c", passwords: true, want: condition.NoLogin},
		"one for the client ports": {certificate: "c", edits: edits{withTLS}, want: condition.NoClientCert},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			onEmptyTestbed(t, func(p *testbed) {
				s, pki := &secured{testbed: p}, testcerts.NewPKI(p.T)
				p.network.Host("x")
				configure := func(c Config) Config {
					if test.certificate == "" {
						return c
					}
					host := map[string]string{"c": test.certificate}[c.Name]
					return p.withCertificate(c, serverCertificate(pki, "root", cmp.Or(host, c.Name)))
				}
				c := configure(p.config("c", "c"))
				if test.isFounder {
					c.InitialCluster = initialCluster("c")
					_, err := p.openAll(c)
					p.must(err)
					for _, name := range []string{"a", "b"} {
						_, err := p.openAll(configure(s.add("c", name)))
						p.must(err)
					}
				} else {
					_, err := p.openAll(configure(p.config("a", "a")), configure(p.config("b", "b")), c)
					p.must(err)
				}
				if test.passwords {
					s.call("a", "auth/user/add", fmt.Sprintf(`{"name":"ann","hashedPassword":%s}`, s.hashOf("secret")))
					s.enableAuth("a")
				}
				c.AutoReplace = true
				for _, edit := range test.edits {
					edit(&c)
				}
				s.restart(c)
				version := p.members["a"].Status().MembersVersion
				s.expectDryRun("c", test.want)
				if now := p.members["a"].Status().MembersVersion; now != version {
					p.Errorf("the dry run has changed the configuration, from %d to %d", version, now)
				}
				_, before := s.listing("c")
				p.wipe("c")
				_, err := p.openAll(c)
				if (err == nil) != (test.want == works) {
					p.Fatalf("the replacement ends with: %v", err)
				}
				if after := p.members["c"].Status(); err == nil && (after.ID != before.ID || len(after.Members) != 3) {
					p.Errorf("the member was %+v, and has the status %+v", before, after)
				}
			})
		})
	}
}

// TestDryRunFollowsItsInputs also counts what the checks cost.
func TestDryRunFollowsItsInputs(t *testing.T) {
	t.Parallel()
	onTestbed(t, func(p *testbed) {
		s, audit := &secured{testbed: p}, filepath.Join(p.root, "audit.log")
		a, c := p.config("a", "a"), p.config("c", "c")
		a.AuditLog, a.AuditCalls, a.AuditLogBytes = audit, []string{"all"}, 1<<30
		var log proctest.Buffer
		c.AutoReplace, c.JoinLogin = true, &dial.Login{User: "ann", Password: "one"}
		c.Logger = slog.New(slog.NewTextHandler(&log, nil))
		s.restart(a)
		s.restart(c)
		s.expectDryRun("c", works)
		if r := s.dryRunOf("a"); r != nil {
			p.Errorf("a member without the setting reports %+v", r)
		}
		time.Sleep(time.Second) // surveys are cached
		s.enableAuth("a")
		synctest.Wait()
		if r := s.dryRunOf("c"); r.Missing != condition.NoLogin {
			p.Errorf("right after authentication was enabled, the report has %+v", r)
		}
		setPassword := func(call, password string) {
			s.call("a", "auth/user/"+call, fmt.Sprintf(`{"name":"ann","hashedPassword":%s}`, s.hashOf(password)))
		}
		expectLogins := func(limit int) {
			p.Helper()
			count := func() int {
				time.Sleep(time.Second)
				text, err := os.ReadFile(audit)
				p.must(err)
				return strings.Count(string(text), `"from":"c:`)
			}
			before := count()
			time.Sleep(time.Minute)
			if n := count() - before; n > limit || before == 0 {
				p.Errorf("c had %d entries in the audit log, and has caused %d more", before, n)
			}
		}
		expectLogins(4)
		setPassword("add", "one")
		s.call("a", "auth/user/grant", `{"user":"ann","role":"root"}`)
		s.expectDryRun("c", works)
		expectLogins(0)
		setPassword("changepw", "two")
		s.expectDryRun("c", condition.NoLogin)
		warnings := strings.Count(log.String(), "could not replace")
		successes := strings.Count(log.String(), "has succeeded")
		if warnings != 2 || successes != 2 {
			p.Errorf("the log has %d warnings and %d successes:\n%s", warnings, successes, &log)
		}
	})
}

// TestDryRunWithAStoppedPeer: that is neither a missing setting nor a success.
func TestDryRunWithAStoppedPeer(t *testing.T) {
	onSecured(t, func(s *secured) {
		c := withLogin(s.config("c", "c"))
		c.AutoReplace, c.InitialCluster, c.JoinEndpoints = true, nil, []string{"http://b:2379"}
		s.members["c"].Close()
		s.members["b"].Close()
		_, err := s.openAll(c)
		s.must(err)
		s.expectDryRun("c", unknown)
		s.start("b")
		s.expectDryRun("c", works)
		s.members["b"].Close()
		s.expectDryRun("c", works)
	})
}

// TestDryRunKeepsItsLoginFromAnotherCluster: the host that --join names now runs another cluster.
func TestDryRunKeepsItsLoginFromAnotherCluster(t *testing.T) {
	onSecured(t, func(s *secured) {
		c := withLogin(s.config("c", "c"))
		c.AutoReplace, c.InitialCluster, c.JoinEndpoints = true, nil, []string{"http://x:2379", "http://b:2379"}
		s.restart(c)
		s.expectDryRun("c", works)
		x, audit := s.config("x", "x"), filepath.Join(s.root, "audit.log")
		x.InitialCluster, x.AuditLog, x.AuditCalls, x.AuditLogBytes = initialCluster("x"), audit, []string{"all"}, 1<<30
		_, err := s.openAll(x)
		s.must(err)
		(&secured{testbed: s.testbed}).enableAuth("x")
		s.members["a"].Close()
		time.Sleep(10 * time.Second)
		s.start("a") // a peer that comes back makes a dry run due
		s.expectDryRun("c", works)
		text, err := os.ReadFile(audit)
		s.must(err)
		for line := range strings.Lines(string(text)) {
			if strings.Contains(line, `"from":"c:`) && strings.Contains(line, `"root"`) {
				s.Errorf("the other cluster has logged %s", line)
			}
		}
	})
}

func TestDryRunInASmallCluster(t *testing.T) {
	t.Parallel()
	onEmptyTestbed(t, func(p *testbed) {
		s, a := &secured{testbed: p}, p.config("a", "a")
		a.AutoReplace, a.InitialCluster = true, initialCluster("a")
		_, err := p.openAll(a)
		p.must(err)
		if r := s.dryRunOf("a"); r != nil {
			p.Errorf("a sole member reports %+v", r)
		}
		s.join("a", "b")
		s.expectDryRun("a", unknown)
		s.join("a", "c")
		s.expectDryRun("a", works)
	})
}

// TestWaitingMemberNamesWhatItLacks: it does so throughout, also at the start of a new attempt.
func TestWaitingMemberNamesWhatItLacks(t *testing.T) {
	onSecured(t, func(s *secured) {
		s.wipe("c")
		c := s.config("c", "c")
		c.AutoReplace = true
		s.network.BothWays("a", "c", memnet.Link{Delay: 20 * time.Millisecond})
		o := s.startOpening(c)
		time.Sleep(replaceTimeout - 5*time.Second)
		for range 150 {
			o.expectWaiting(100*time.Millisecond, "BALSA_USER")
		}
	})
}

// TestKeyRequestOfAnUnknownPeer: the peer port reveals nothing about a password, unless a member is down.
func TestKeyRequestOfAnUnknownPeer(t *testing.T) {
	onSecured(t, func(s *secured) {
		_, before := s.listing("c")
		_, a := s.listing("a")
		expect := func(want, password string, isDryRun bool) {
			s.Helper()
			dialer, own := transport.Config{Network: s.network.Host("x")}, peerkey.NewSecret(peerkey.NewSeed())
			conn, err := peerquery.DialWithKey(s.Context(), dialer, own, "a:2380", peerkey.PinOf(a.Name).Key)
			s.must(err)
			defer conn.Close()
			r := keyrequest.Request{Member: uint64(before.ID), IsDryRun: isDryRun, Password: password}
			if password != "" {
				r.User = "root"
			}
			if err := keyrequest.Send(s.Context(), conn, r); !strings.Contains(fmt.Sprint(err), want) {
				s.Errorf("with the password %q: got %v, want %q", password, err, want)
			}
		}
		expect("is running", "wrong", false)
		expect("is running", "secret", false)
		expect("is running", "secret", true)
		s.members["c"].Close()
		time.Sleep(3 * time.Second)
		expect("does not have this peer key", "secret", true)
		expect("user name is empty", "", false)
		expect("authentication failed", "wrong", false)
		s.start("c")
		if _, after := s.listing("c"); after != before {
			s.Errorf("the member was %+v, and is %+v", before, after)
		}
	})
}

// TestLoginNeedsTheConfirmedKey: another process may have taken the address since the members have confirmed it.
func TestLoginNeedsTheConfirmedKey(t *testing.T) {
	onSecured(t, func(s *secured) {
		_, c := s.listing("c")
		s.members["c"].Close()
		config := withLogin(s.config("c", "c"))
		config.Env.Network = s.network.Host("c")
		s.must(config.Validate())
		own, lost := peerkey.NewSecret(peerkey.NewSeed()), &starter{Settings: &config.Settings, Deps: config.Deps}
		request := keyrequest.Request{Member: uint64(c.ID), User: "root", Password: "secret"}
		err := lost.requestKeyAt(s.Context(), "a:2380", own.Key, own, request)
		if !strings.Contains(fmt.Sprint(err), "has not proved the key") {
			s.Errorf("got %v", err)
		}
	})
}

// TestDryRunLogsInAtKnownKeys: the servers at the addresses of a and b confirm each other, but c pins other keys.
func TestDryRunLogsInAtKnownKeys(t *testing.T) {
	onSecured(t, func(s *secured) {
		s.restart(withLogin(s.config("c", "c")))
		c := s.members["c"]
		st := c.Status()
		st.Members = slices.DeleteFunc(slices.Clone(st.Members), func(m node.Member) bool { return m.ID == st.ID })
		_, err := c.dryRun(s.Context(), st, st.Members)
		s.must(err)
		for i := range st.Members {
			st.Members[i].Name = string(peerkey.NewSecret(peerkey.NewSeed()).Key)
		}
		if _, err := c.dryRun(s.Context(), st, st.Members); !errors.Is(err, errNoNamedPeer) {
			s.Errorf("got %v", err)
		}
	})
}
