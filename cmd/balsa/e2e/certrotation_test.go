package e2e

import (
	"context"
	"crypto/tls"
	"fmt"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/certs"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/clitest"
	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/dev/testkit/testcerts"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
)

// rotation is a cluster whose members each have a directory of certificates, with clients that write and watch.
type rotation struct {
	t       *testing.T
	members [3]*process
	pkis    [3]*testcerts.PKI
	client  *testcerts.PKI
	files   *certs.Files // the client's

	written sync.Map // keys that were acknowledged
	keys    atomic.Int64
}

func newRotation(t *testing.T) *rotation {
	e := &rotation{t: t, client: testcerts.NewPKI(t, "client")}
	for i, m := range newTestCluster(t).servers.AddInitial(t, "m0", "m1", "m2") {
		e.pkis[i] = &testcerts.PKI{T: t, Dir: t.TempDir(), CA: e.client.CA}
		e.pkis[i].Write("ca.crt", e.client.CA.Cert)
		e.pkis[i].Issue("server")
		m.SetFlag("--listen-client-urls", "https://"+m.Client)
		m.SetFlag("--advertise-client-urls", "https://"+m.Client)
		m.Args = append(m.Args, "--trusted-ca-file", e.pkis[i].Path("ca.crt"),
			"--cert-file", e.pkis[i].Path("server.crt"), "--key-file", e.pkis[i].Path("server.key"))
		e.members[i] = &process{m}
		e.members[i].start(t)
	}
	var err error
	if e.files, err = certs.Load(certs.Config{
		Cert: e.client.Path("client.crt"), Key: e.client.Path("client.key"), CA: e.client.Path("ca.crt"),
	}); err != nil {
		t.Fatal(err)
	}
	for _, p := range e.members {
		p.awaitReady(t)
	}
	return e
}

func (e *rotation) dial(member int) *grpc.ClientConn {
	conn, err := grpc.NewClient("passthrough:///"+e.members[member].Client,
		grpc.WithTransportCredentials(credentials.NewTLS(e.files.Dial("127.0.0.1"))))
	if err != nil {
		e.t.Error(err)
	}
	return conn
}

// put writes a new key. No write may fail.
func (e *rotation) put(conn *grpc.ClientConn, member int) {
	key := fmt.Sprintf("k%d", e.keys.Add(1))
	ctx, cancel := context.WithTimeout(context.Background(), clitest.Timeout)
	defer cancel()
	if _, err := pb.NewKVClient(conn).Put(ctx, &pb.PutRequest{Key: []byte(key)}); err != nil {
		e.t.Errorf("a put at %s: %v", e.members[member].Name, err)
		return
	}
	e.written.Store(key, true)
}

// write writes until done, both on a long-lived connection and on a new one each time.
func (e *rotation) write(member int, done <-chan struct{}) {
	lasting := e.dial(member)
	defer lasting.Close()
	for !e.t.Failed() {
		select {
		case <-done:
			return
		case <-time.After(20 * time.Millisecond):
		}
		e.put(lasting, member)
		conn := e.dial(member)
		e.put(conn, member)
		conn.Close()
	}
}

// watch records every key that is written, on one connection.
func (e *rotation) watch(member int) (seen *sync.Map) {
	conn := e.dial(member)
	e.t.Cleanup(func() { conn.Close() })
	stream, err := pb.NewWatchClient(conn).Watch(e.t.Context())
	if err == nil {
		err = stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{
			CreateRequest: &pb.WatchCreateRequest{Key: []byte("k"), RangeEnd: []byte("l"), StartRevision: 1}}})
	}
	if err != nil {
		e.t.Fatal(err)
	}
	seen = &sync.Map{}
	go func() {
		for {
			r, err := stream.Recv()
			if err != nil {
				return // the test reports the missing keys
			}
			for _, event := range r.Events {
				seen.Store(string(event.Kv.Key), true)
			}
		}
	}()
	return seen
}

// awaitServed waits until a member presents a certificate from the CA to new connections.
func (e *rotation) awaitServed(member int, ca *certs.CA) {
	e.t.Helper()
	only := &testcerts.PKI{T: e.t, Dir: e.t.TempDir(), CA: ca}
	only.Write("ca.crt", ca.Cert)
	config := certs.Config{Cert: e.client.Path("client.crt"), Key: e.client.Path("client.key"), CA: only.Path("ca.crt")}
	await(e.t, e.members[member].Name+" to show the new certificate", func() bool {
		files, err := certs.Load(config)
		if err != nil {
			e.t.Fatal(err)
		}
		return handshake(e.members[member].Client, files) == nil
	})
}

// load writes and watches on every member. finish stops the writers, and waits until each watch has seen every write.
func (e *rotation) load() (finish func()) {
	done := make(chan struct{})
	var writers sync.WaitGroup
	var seen []*sync.Map
	for i := range e.members {
		seen = append(seen, e.watch(i))
		writers.Go(func() { e.write(i, done) })
	}
	return func() {
		close(done)
		writers.Wait()
		e.written.Range(func(key, _ any) bool {
			for i := range seen {
				await(e.t, fmt.Sprintf("the watch on %s to report %s", e.members[i].Name, key), func() bool {
					_, ok := seen[i].Load(key)
					return ok
				})
			}
			return true
		})
	}
}

// TestProcessCertificates: a cluster's certificates, keys and CA are rotated, member by member, while clients write and
// watch. No write is lost, and no connection fails, except those of the old CA once that is removed.
func TestProcessCertificates(t *testing.T) {
	long.Test(t)
	t.Parallel()
	e := newRotation(t)
	finish := e.load()

	old, next := e.client.CA, testcerts.NewPKI(t).CA
	all := append([]*testcerts.PKI{e.client}, e.pkis[:]...)
	for _, p := range all { // from now on both CAs are trusted
		p.Write("ca.crt", append(append([]byte(nil), old.Cert...), next.Cert...))
		p.CA = next
	}
	time.Sleep(rereadTime) // the reload is not observable from outside
	for i, p := range e.pkis {
		whole := &testcerts.PKI{T: t, Dir: t.TempDir(), CA: next}
		whole.Issue("server")
		for _, step := range []struct {
			file  string
			share int // 2: write only half of the file
		}{{"server.key", 1}, {"server.crt", 2}, {"server.crt", 1}} {
			content, err := os.ReadFile(whole.Path(step.file))
			if err != nil {
				t.Fatal(err)
			}
			p.Write(step.file, content[:len(content)/step.share])
			time.Sleep(rereadTime / 4)
		}
		e.awaitServed(i, next)
	}
	e.client.Issue("client")
	time.Sleep(rereadTime)
	finish() // its watches stay open, with a certificate of the old CA
	finish = e.load()
	for _, p := range all {
		p.Write("ca.crt", next.Cert)
	}
	for _, m := range e.members {
		await(t, m.Name+" to close the old watch", func() bool {
			return strings.Contains(m.Log.String(), "certificate is no longer accepted")
		})
	}
	ended, err := next.Issue(certs.Request{CommonName: "server", Hosts: []string{"127.0.0.1"}, Valid: -time.Second})
	if err != nil {
		t.Fatal(err)
	}
	e.pkis[0].Write("server.key", ended.Key)
	e.pkis[0].Write("server.crt", ended.Cert)
	await(t, "the log to report the expired certificate", func() bool {
		return strings.Contains(e.members[0].Log.String(), "the certificate expired on")
	})
	time.Sleep(rereadTime / 4)
	finish()
}

// rereadTime is the time after which new connections use a changed file.
const rereadTime = 1500 * time.Millisecond

func handshake(address string, files *certs.Files) error {
	conn, err := tls.Dial("tcp", address, files.Dial("127.0.0.1"))
	if err == nil {
		conn.Close()
	}
	return err
}
