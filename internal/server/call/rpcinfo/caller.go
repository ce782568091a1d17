package rpcinfo

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"time"

	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
)

// A call over HTTP comes from this member's own gateway, which puts the client's address into the call's metadata. That
// metadata is not trusted from any other source: see ClientAddress.
const (
	MetadataAddress     = "balsa-http-client"
	MetadataCertificate = "balsa-http-certificate-bin" // binary, because a name need not be ASCII
)

// GatewayMetadata is the metadata that the gateway adds to each call. It comes after whatever the client has sent under
// the same names, and so each name needs a value, empty or not.
func GatewayMetadata(_ context.Context, r *http.Request) metadata.MD {
	return metadata.Pairs(MetadataAddress, r.RemoteAddr, MetadataCertificate, VerifiedCommonName(r.TLS))
}

// VerifiedCommonName returns the common name in a client's certificate, if it was verified against a CA.
func VerifiedCommonName(t *tls.ConnectionState) string {
	if t == nil || len(t.VerifiedChains) == 0 {
		return ""
	}
	return t.VerifiedChains[0][0].Subject.CommonName
}

// ClientAddress returns the address and port of a call's client.
func ClientAddress(ctx context.Context) string {
	if OverHTTP(ctx) {
		return lastOf(ctx, MetadataAddress)
	}
	if origin, ok := OriginOf(ctx); ok {
		return origin.Address
	}
	if p, ok := peer.FromContext(ctx); ok {
		return p.Addr.String()
	}
	return ""
}

// ClientCommonName returns the common name in the client's verified certificate.
func ClientCommonName(ctx context.Context) string {
	if OverHTTP(ctx) {
		return lastOf(ctx, MetadataCertificate)
	}
	if p, ok := peer.FromContext(ctx); ok {
		if t, ok := p.AuthInfo.(credentials.TLSInfo); ok {
			return VerifiedCommonName(&t.State)
		}
	}
	return ""
}

func lastOf(ctx context.Context, name string) string {
	all := metadata.ValueFromIncomingContext(ctx, name)
	if len(all) == 0 {
		return ""
	}
	return all[len(all)-1]
}

// HostOf returns an address without its port. It is empty for all clients on Unix sockets.
func HostOf(address string) string {
	host, _, _ := net.SplitHostPort(address)
	return host
}

// Call is a completed call, for the metrics, the audit log and the slow request log. It must not refer to a pooled
// buffer, which may be back in its pool by now.
type Call struct {
	Ctx               context.Context
	Method            string // in full, as in "/etcdserverpb.KV/Put"
	Request, Response any    // nil for streaming RPCs
	ResponseBytes     int    // the encoded size
	ListedKeys        int64  // the number of keys that were encoded directly, and so are not in Response
	Took              time.Duration
	Err               error
}

// OverHTTP reports whether a call comes from the gateway.
func OverHTTP(ctx context.Context) bool {
	p, ok := peer.FromContext(ctx)
	return ok && FromGateway(p.Addr)
}

// FromGateway reports whether a remote address is the gateway's: only its connection is a net.Pipe.
func FromGateway(remote net.Addr) bool { return remote.Network() == "pipe" }
