package server

import (
	"context"

	"github.com/balsa-raft/balsa/server/internal/rpcinfo"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/peer"
)

// certificateName returns the common name in the client's certificate, if that says who the client is. It never does
// for a call over HTTP: the gateway makes the call, over a connection that has no certificate.
func (s *member) certificateName(ctx context.Context) string {
	if !s.config.ClientCertAuth {
		return ""
	}
	p, ok := peer.FromContext(ctx)
	if !ok {
		return ""
	}
	info, _ := p.AuthInfo.(credentials.TLSInfo)
	return rpcinfo.VerifiedCommonName(&info.State)
}
