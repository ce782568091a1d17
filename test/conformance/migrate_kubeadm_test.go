package conformance

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/certs"
	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

// stacked is a cluster of three etcd members that was set up as kubeadm does it.
type stacked struct {
	*migration
	ca, cert, key string
	tls           *tls.Config
	probes        []string // the address of each member's --listen-metrics-urls
}

func newStacked(t *testing.T, version string) *stacked {
	dir := t.TempDir()
	s := &stacked{migration: emptyMigration(t, version),
		ca: dir + "/ca.crt", cert: dir + "/peer.crt", key: dir + "/peer.key"}
	ca, err := certs.NewCA("etcd-ca", time.Hour)
	noError(t, err)
	pair, err := ca.Issue(certs.Request{CommonName: "node", Hosts: []string{"127.0.0.1"}, Valid: time.Hour})
	noError(t, err)
	noError(t, errors.Join(os.WriteFile(s.ca, ca.Cert, 0o600), os.WriteFile(s.cert, pair.Cert, 0o600),
		os.WriteFile(s.key, pair.Key, 0o600)))
	files, err := certs.Load(certs.Config{Cert: s.cert, Key: s.key, CA: s.ca})
	noError(t, err)
	s.tls = files.Dial("127.0.0.1")

	var admin *clientv3.Client
	for i := range 3 {
		p, probe := s.newServer(t), address(s.servers.Port(t))
		s.probes = append(s.probes, probe)
		p.Peer = strings.Replace(p.Peer, "http://", "https://", 1)
		p.SetFlag("--listen-peer-urls", p.Peer)
		p.SetFlag("--listen-client-urls", "https://"+p.Client)
		p.Args = append(p.Args, "--listen-metrics-urls=http://"+probe, "--snapshot-count=10000",
			"--cert-file="+s.cert, "--key-file="+s.key, "--trusted-ca-file="+s.ca, "--client-cert-auth=true",
			"--peer-cert-file="+s.cert, "--peer-key-file="+s.key, "--peer-trusted-ca-file="+s.ca,
			"--peer-client-cert-auth=true")
		if i == 0 {
			p.SetInitialCluster(p)
			admin = s.client(t, "", s.add(t, p, etcdOf(t, version)))
			continue
		}
		var added *clientv3.MemberAddResponse
		s.eventually(t, "member add", func(ctx context.Context) (err error) {
			added, err = admin.MemberAddAsLearner(ctx, []string{p.Peer})
			return err
		})
		setJoining(p, s.servers.Members...)
		s.add(t, p, etcdOf(t, version))
		s.eventually(t, "member promote", func(ctx context.Context) error {
			_, err := admin.MemberPromote(ctx, added.Member.ID)
			return err
		})
	}
	return s
}

func (s *stacked) client(t *testing.T, user string, members ...*member) *clientv3.Client {
	config := clientv3.Config{TLS: s.tls, Username: user, Password: user,
		DialTimeout: waitTimeout, Logger: zap.NewNop()}
	for _, m := range members {
		config.Endpoints = append(config.Endpoints, "https://"+m.endpoint)
	}
	c, err := clientv3.New(config)
	noError(t, err)
	t.Cleanup(func() { c.Close() })
	return c
}

func TestMigrateKubeadmWithUsers(t *testing.T) {
	s := newStacked(t, "3.5")
	ctx, cancel := context.WithTimeout(t.Context(), 4*waitTimeout)
	defer cancel()
	must := func(_ any, err error) { t.Helper(); noError(t, err) }
	readWrite := clientv3.PermissionType(clientv3.PermReadWrite)
	admin := s.client(t, "", s.members[0])
	for _, user := range []string{"root", "ann"} {
		must(admin.UserAdd(ctx, user, user))
		must(admin.RoleAdd(ctx, user))
		must(admin.UserGrantRole(ctx, user, user))
	}
	must(admin.RoleGrantPermission(ctx, "ann", "a", "b", readWrite))
	must(admin.AuthEnable(ctx))

	waiting := s.members[1]
	s.restart(t, waiting, false, balsaServer()...)
	s.awaitLog(t, waiting, "converted etcd's db")
	for path, want := range map[string]int{"/livez": 200, "/health?serializable=true": 200, "/readyz": 503} {
		r, err := http.Get("http://" + s.probes[1] + path)
		noError(t, err)
		if r.Body.Close(); r.StatusCode != want {
			t.Errorf("%s of a waiting member returned %d, want %d", path, r.StatusCode, want)
		}
	}

	// The waiting member has to replay these requests, and reject the same ones as etcd.
	root, ann := s.client(t, "root", s.members[0]), s.client(t, "ann", s.members[0])
	denied := func(c *clientv3.Client, key string) {
		t.Helper()
		if _, err := c.Put(ctx, key, "denied"); !errors.Is(err, rpctypes.ErrPermissionDenied) {
			t.Fatalf("put %s returned %v, want permission denied", key, err)
		}
	}
	lease, err := ann.Grant(ctx, 3600)
	noError(t, err)
	must(ann.Put(ctx, "a1", "1", clientv3.WithLease(lease.ID)))
	denied(ann, "b1")
	must(root.RoleGrantPermission(ctx, "ann", "b", "c", readWrite))
	must(ann.Put(ctx, "b2", "2"))
	must(root.UserAdd(ctx, "bob", "bob"))
	short, err := ann.Grant(ctx, 3600)
	noError(t, err)
	must(ann.Txn(ctx).Then(clientv3.OpPut("b3", "3", clientv3.WithLease(short.ID)), clientv3.OpDelete("b2")).Commit())
	revoked, err := ann.Revoke(ctx, short.ID)
	noError(t, err)
	must(root.Compact(ctx, revoked.Header.Revision))
	must(ann.Put(ctx, "b2", "again"))
	want, err := root.Get(ctx, "", clientv3.WithPrefix())
	noError(t, err)

	s.restart(t, s.members[2], false, balsaServer()...)
	s.awaitLog(t, waiting, "converted etcd's data directory")
	if log := s.running[waiting].Log.String(); !strings.Contains(log, "starting the Balsa cluster") {
		t.Fatalf("the member that had converted its db did not bootstrap the cluster\n%s", log)
	}
	s.restart(t, s.members[0], true, balsaServer()...)
	s.eventually(t, "a read with etcd's token", func(ctx context.Context) error {
		_, err := ann.Get(ctx, "a1")
		return err
	})
	for _, m := range s.members {
		got, err := s.client(t, "root", m).Get(ctx, "", clientv3.WithPrefix())
		noError(t, err)
		if fmt.Sprint(got.Kvs) != fmt.Sprint(want.Kvs) || got.Header.ClusterId != want.Header.ClusterId {
			t.Errorf("got %v\nwant %v", got, want)
		}
	}
	must(ann.Put(ctx, "b4", "4"))
	denied(ann, "c1")
	denied(s.client(t, "bob", waiting), "a1")
}

// TestMigrateKubeAPIServer creates ConfigMaps through a kube-apiserver while its etcd members are swapped.
func TestMigrateKubeAPIServer(t *testing.T) {
	if _, err := exec.LookPath("micromamba"); err != nil && os.Getenv("BALSA_KUBE_TOOLS") == "" {
		t.Skip("micromamba is not installed, and BALSA_KUBE_TOOLS is not set")
	}
	install := exec.Command("bash", "tools.sh")
	install.Stderr = os.Stderr
	tools, err := install.Output()
	noError(t, err)
	s := newStacked(t, "3.6")
	port, binary := s.servers.Port(t), filepath.Join(strings.TrimSpace(string(tools)), "kube-apiserver")
	server := &proctest.Member{Name: "apiserver", Binary: binary}
	server.Args = append(server.Args,
		"--etcd-servers=https://"+strings.ReplaceAll(s.endpoints(), ",", ",https://"), "--etcd-cafile="+s.ca,
		"--etcd-certfile="+s.cert, "--etcd-keyfile="+s.key, "--bind-address=127.0.0.1", "--advertise-address=127.0.0.1",
		fmt.Sprint("--secure-port=", port), "--endpoint-reconciler-type=none", "--tls-cert-file="+s.cert,
		"--tls-private-key-file="+s.key, "--client-ca-file="+s.ca, "--service-account-key-file="+s.cert,
		"--service-account-signing-key-file="+s.key, "--service-account-issuer=https://"+address(port),
		"--service-cluster-ip-range=127.0.1.0/24")
	server.Start(t)
	s.processes = append(s.processes, server)

	type object struct {
		Metadata struct{ Name, ResourceVersion string }
		Items    []json.RawMessage
	}
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: s.tls}}
	call := func(ctx context.Context, method, body string) (o object, err error) {
		url := "https://" + address(port) + "/api/v1/namespaces/default/configmaps"
		request, _ := http.NewRequestWithContext(ctx, method, url, strings.NewReader(body)) // the URL is valid
		request.Header.Set("Content-Type", "application/json")
		r, err := client.Do(request)
		if err != nil {
			return o, err
		}
		defer r.Body.Close()
		b, err := io.ReadAll(r.Body)
		if err != nil || r.StatusCode >= 300 {
			return o, errors.Join(err, fmt.Errorf("%s: %s", r.Status, b))
		}
		return o, json.Unmarshal(b, &o)
	}
	var mu sync.Mutex
	var created []object
	count := func() int { mu.Lock(); defer mu.Unlock(); return len(created) }
	ctx, cancel := context.WithCancel(t.Context())
	var writers sync.WaitGroup
	stop := func() { cancel(); writers.Wait() }
	defer stop()
	for range 8 { // requests to an etcd member without a quorum hang until their timeout
		writers.Go(func() {
			for ; ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
				ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
				o, err := call(ctx, http.MethodPost, `{"metadata": {"generateName": "swap-"}}`)
				if cancel(); err == nil {
					mu.Lock()
					created = append(created, o)
					mu.Unlock()
				}
			}
		})
	}
	progress := func() {
		want := count() + 30
		s.until(t, "new ConfigMaps", func() bool { return count() >= want })
	}
	progress()
	for i, m := range slices.Backward(s.members) {
		s.restart(t, m, i != 1, balsaServer()...) // etcd takes seconds to stop gracefully, so only one member does
		started := time.Now()
		progress()
		t.Logf("after the restart of %s, 30 writes took %v", m.name, time.Since(started))
	}
	stop()

	var list object
	s.eventually(t, "a list", func(ctx context.Context) (err error) {
		list, err = call(ctx, http.MethodGet, "")
		return err
	})
	stored := map[string]string{}
	for _, item := range list.Items {
		var o object
		noError(t, json.Unmarshal(item, &o))
		stored[o.Metadata.Name] = o.Metadata.ResourceVersion
	}
	for _, o := range created {
		if got := stored[o.Metadata.Name]; got != o.Metadata.ResourceVersion {
			t.Errorf("%v was acknowledged, and is stored with the version %q", o.Metadata, got)
		}
	}
}
