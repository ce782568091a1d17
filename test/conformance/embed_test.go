package conformance

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/url"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	etcdembed "go.etcd.io/etcd/server/v3/embed"
	"go.uber.org/zap"
	"google.golang.org/grpc"

	"github.com/balsa-raft/balsa/embed"
	ports "github.com/balsa-raft/balsa/internal/dev/testkit/loopback"
	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
)

// TestEmbedMigration follows docs/embed/from-etcd-embed.md, with both libraries in this process.
func TestEmbedMigration(t *testing.T) {
	t.Run("three members", func(t *testing.T) {
		newEmbedder(t, ports.Address(t), ports.Address(t), ports.Address(t)).migrate(nil)
	})
	t.Run("port 0", func(t *testing.T) { newEmbedder(t, "localhost:0").migrate(nil) })
	t.Run("no ports", func(t *testing.T) {
		newEmbedder(t, ports.Address(t)).migrate(map[string]string{"listen-client-urls": "", "listen-peer-urls": ""})
	})
}

// embedder is a program that embeds a cluster.
type embedder struct {
	*testing.T
	ctx     context.Context
	configs []*etcdembed.Config
}

func newEmbedder(t *testing.T, peers ...string) embedder {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	t.Cleanup(cancel)
	e := embedder{T: t, ctx: ctx}
	var list []string
	for i, peer := range peers {
		c := etcdembed.NewConfig()
		c.Name, c.Dir, c.BcryptCost = fmt.Sprint("m", i), t.TempDir(), 4
		c.ZapLoggerBuilder = etcdembed.NewZapLoggerBuilder(zap.NewNop())
		c.ListenPeerUrls = []url.URL{{Scheme: "http", Host: peer}}
		c.ListenClientUrls = []url.URL{{Scheme: "http", Host: ports.Address(t)}}
		c.AdvertisePeerUrls, c.AdvertiseClientUrls = c.ListenPeerUrls, c.ListenClientUrls
		e.configs, list = append(e.configs, c), append(list, c.InitialClusterFromName(c.Name))
	}
	for _, c := range e.configs {
		c.InitialCluster = strings.Join(list, ",")
	}
	return e
}

func (e embedder) must(_ any, err error) {
	e.Helper()
	if err != nil {
		e.Fatal(err)
	}
}

func (e embedder) await(ready <-chan struct{}, failed <-chan error) {
	select {
	case <-ready:
	case err := <-failed:
		e.Fatal(err)
	case <-e.ctx.Done():
		e.Fatal("not ready")
	}
}

func (e embedder) migrate(changed map[string]string) {
	before := e.runEtcd()
	for range 2 { // the second start is an ordinary restart
		servers := e.startBalsa(changed)
		for _, s := range servers {
			e.verify(s, before)
		}
		for _, s := range servers {
			e.must(nil, s.Close())
		}
	}
}

// runEtcd stores keys, a lease and users, and returns the keys.
func (e embedder) runEtcd() *clientv3.GetResponse {
	var servers []*etcdembed.Etcd
	for _, c := range e.configs {
		s, err := etcdembed.StartEtcd(c)
		e.must(s, err)
		defer s.Close()
		servers = append(servers, s)
	}
	for _, s := range servers {
		e.await(s.Server.ReadyNotify(), s.Err())
	}
	c, err := clientv3.New(clientv3.Config{Endpoints: []string{servers[0].Clients[0].Addr().String()}})
	e.must(c, err)
	defer c.Close()
	lease, err := c.Grant(e.ctx, 3600)
	e.must(lease, err)
	e.must(c.Put(e.ctx, "app/old/leased", "1", clientv3.WithLease(lease.ID)))
	e.must(c.Put(e.ctx, "app/old/plain", "2"))
	keys, err := c.Get(e.ctx, "app/old/", clientv3.WithPrefix())
	e.must(keys, err)
	for _, name := range []string{"root", "app"} {
		e.must(c.RoleAdd(e.ctx, name))
		e.must(c.UserAdd(e.ctx, name, "secret"))
		e.must(c.UserGrantRole(e.ctx, name, name))
	}
	e.must(c.RoleGrantPermission(e.ctx, "app", "app/", "app0", clientv3.PermissionType(clientv3.PermReadWrite)))
	e.must(c.AuthEnable(e.ctx))
	return keys
}

func (e embedder) startBalsa(changed map[string]string) (servers []*embed.Server) {
	for _, c := range e.configs {
		settings := map[string]string{
			"name": c.Name, "data-dir": c.Dir, "initial-cluster": c.InitialCluster,
			"listen-client-urls": c.ListenClientUrls[0].String(), "listen-peer-urls": c.ListenPeerUrls[0].String(),
			"initial-advertise-peer-urls": c.AdvertisePeerUrls[0].String(),
		}
		maps.Copy(settings, changed)
		log := slog.New(slog.NewTextHandler(e.Output(), nil)).With("member", c.Name)
		s, err := embed.Start(e.ctx, embed.Config{Settings: settings, Logger: log})
		e.must(s, err)
		e.Cleanup(func() { s.Close() })
		servers = append(servers, s)
	}
	for _, s := range servers {
		e.await(s.Ready(), s.Err())
	}
	return servers
}

func (e embedder) verify(s *embed.Server, before *clientv3.GetResponse) {
	c, err := clientv3.New(clientv3.Config{
		Endpoints: []string{"in-process"}, DialOptions: []grpc.DialOption{grpc.WithContextDialer(s.Dial)},
		Username: "app", Password: "secret", Context: e.ctx, Logger: zap.NewNop(),
	})
	e.must(c, err)
	defer c.Close()
	keys, err := c.Get(e.ctx, "app/old/", clientv3.WithPrefix())
	e.must(keys, err)
	if fmt.Sprint(keys.Kvs) != fmt.Sprint(before.Kvs) || keys.Header.ClusterId != before.Header.ClusterId {
		e.Fatalf("got %v, want %v", keys, before)
	}
	e.must(c.KeepAliveOnce(e.ctx, clientv3.LeaseID(keys.Kvs[0].Lease)))
	e.must(c.Status(e.ctx, "in-process"))
	if _, err := c.Get(e.ctx, "other"); !errors.Is(err, rpctypes.ErrPermissionDenied) {
		e.Errorf("a key outside the user's role: %v", err)
	}
	proctest.Await(e.T, "a put", func() bool {
		_, err := c.Put(e.ctx, "app/new", "3")
		return err == nil
	})
}
