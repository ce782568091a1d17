package instance

import (
	"strings"
	"testing"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/dev/testkit/testcerts"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
)

// TestServersSpeakTLS: a server joins over TLS, and the servers call each other. While they also accept plaintext,
// Status warns of that, but has no error.
func TestServersSpeakTLS(t *testing.T) { simulate(t, testServersSpeakTLS) }

func testServersSpeakTLS(t *testing.T) {
	for _, orClear := range []bool{false, true} {
		p := testcerts.New(t, testcerts.NewCA(t))
		secure := &node.TLS{Accept: p.Accept(), Dial: p.Dial(testcerts.Name), OrClear: orClear}
		one := startInitialMember(t, func(c *Config) { c.PeerTLS = secure })
		joining := one.add(t, false)
		joining.PeerTLS = secure
		two := open(t, joining)
		<-two.Ready()
		eventually(t, "two connected voters", func() bool {
			_, err := one.Peers.Conn(balsa.NodeID(two.config.ID))
			return err == nil && one.voters() == 2
		})
		two.put(t)
		members, err := pb.NewClusterClient(two.conn).MemberList(t.Context(), &pb.MemberListRequest{})
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range members.Members {
			if (m.ID == two.config.ID || !orClear) && !strings.HasPrefix(m.PeerURLs[0], "https://") {
				t.Errorf("member %x is reached at %s", m.ID, m.PeerURLs)
			}
		}
		var header metadata.MD
		status, err := pb.NewMaintenanceClient(two.conn).Status(t.Context(), &pb.StatusRequest{}, grpc.Header(&header))
		if err != nil {
			t.Fatal(err)
		}
		warnings := strings.Join(header.Get(etcdapi.MetadataWarnings), "\n")
		if strings.Contains(warnings, "unsafe") != orClear || len(status.Errors) > 0 {
			t.Errorf("OrClear: %v, errors: %q, warnings: %q", orClear, status.Errors, warnings)
		}
		plain := node.Config{Network: one.config.Env.Network}
		if _, err := plain.FindMemberByAddress(t.Context(), one.config.ListenPeer, ""); (err == nil) != orClear {
			t.Errorf("OrClear: %v, a plaintext lookup: %v", orClear, err)
		}
		if !orClear {
			eventually(t, "it to be counted", func() bool { return one.node.Status().Refused == 1 })
		}
	}
}
