package migration

import (
	"net"
	"sync"
	"testing"

	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/internal/server/etcddata"
	"github.com/balsa-raft/balsa/internal/server/settings"
)

// TestRunningMemberGetsOnlyQueries: it would log each request of the migration protocol as an error.
func TestRunningMemberGetsOnlyQueries(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var serving sync.WaitGroup
	defer serving.Wait()
	defer l.Close()
	serving.Go(func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			if _, err := wire.ReadHello(conn); err != nil {
				t.Error(err)
			}
			conn.Write(wire.AppendHelloReply(nil, wire.HelloReply{Verdict: wire.QueryResult, ClusterID: 7}))
			conn.Close()
		}
	})
	m := &member{Config: Config{Settings: &settings.Settings{}}, log: etcddata.Log{Cluster: 7, Member: 1}}
	if p := m.pollAt(t.Context(), 2, l.Addr().String()); p.running == nil {
		t.Errorf("got %+v", p)
	}
}
