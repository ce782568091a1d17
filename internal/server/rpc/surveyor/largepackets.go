package surveyor

import (
	"context"
	"crypto/rand"
	"net"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/diagnosis"
	"github.com/balsa-raft/balsa/internal/network/rtt"
)

// A path with a wrong MTU passes handshakes and heartbeats, so an idle cluster looks healthy. Only a large packet shows
// the fault.

const (
	// largeBytes fills several Ethernet frames, and is within gRPC's smallest limit for headers.
	largeBytes = 6000
	// largeTimeout allows for two retransmissions.
	largeTimeout = time.Second
	// pathTestAge is how long a passed test counts. The console surveys continuously.
	pathTestAge = 3 * time.Second
)

// testPaths reports for each peer whether the path to it drops large packets.
func (s *surveyor) testPaths(ctx context.Context, peers []balsa.NodeID) []bool {
	drops := make([]bool, len(peers))
	if time.Since(s.pathsPassedAt) < pathTestAge {
		return drops
	}
	var tests sync.WaitGroup
	for i, id := range peers {
		tests.Go(func() { drops[i] = s.dropsLargePackets(ctx, id) })
	}
	tests.Wait()
	if !slices.Contains(drops, true) {
		s.pathsPassedAt = time.Now()
	}
	return drops
}

// dropsLargePackets reports whether a large message gets no response, while small ones before and after it do. It uses
// new connections, because the lost packet blocks its connection permanently.
func (s *surveyor) dropsLargePackets(ctx context.Context, id balsa.NodeID) bool {
	dial := func(ctx context.Context, _ string) (net.Conn, error) { return s.node.Dial(ctx, id) }
	var conns [2]*grpc.ClientConn
	for i := range conns {
		c, err := grpc.NewClient("passthrough:///peer", grpc.WithContextDialer(dial),
			grpc.WithTransportCredentials(insecure.NewCredentials()))
		if err != nil {
			return false
		}
		defer c.Close()
		conns[i] = c
	}
	e := s.node.RTT(id)
	if echo(ctx, conns[0], 1, e.Timeout(diagnosis.ReportTimeout, rtt.Call)) != codes.Unimplemented {
		return false
	}
	defer time.AfterFunc(largeTimeout/10, conns[1].Connect).Stop()
	// The transport closes this connection early if the same fault makes its main connection time out.
	code := echo(ctx, conns[0], largeBytes, e.Timeout(largeTimeout, rtt.Query))
	if code != codes.DeadlineExceeded && code != codes.Unavailable {
		return false
	}
	return echo(ctx, conns[1], 1, e.Timeout(largeTimeout/2, rtt.Step)) == codes.Unimplemented
}

// echo calls a method that does not exist. Every release repeats its name in the error, which tests both directions.
func echo(ctx context.Context, conn *grpc.ClientConn, bytes int, timeout time.Duration) codes.Code {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var name []byte
	for len(name) < bytes {
		name = append(name, rand.Text()...)
	}
	return status.Code(conn.Invoke(ctx, "/"+string(name)+"/Echo", &emptypb.Empty{}, &emptypb.Empty{}))
}
