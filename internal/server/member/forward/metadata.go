package forward

import (
	"cmp"
	"context"
	"encoding/json"
	"strconv"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/balsa-raft/balsa/internal/server/audit"
	"github.com/balsa-raft/balsa/internal/server/authn"
	"github.com/balsa-raft/balsa/internal/server/call/rpcinfo"
	"github.com/balsa-raft/balsa/internal/server/member/reads"
)

// A proxy sends this metadata to the member that has forwarded a call.
const (
	// metadataResponseBytes in the header of a unary call is the size of the response.
	metadataResponseBytes = "balsa-proxy-response-bytes"
	// metadataUser in the trailer, and in the header of a stream, is the authenticated user.
	metadataUser = "balsa-proxy-user-bin"
	// metadataNote in the trailer is the audit.Note as JSON. A status without it does not come from a handler.
	metadataNote = "balsa-proxy-note-bin"
	// metadataIndex and metadataRevision in the trailer are a reads.Position.
	metadataIndex, metadataRevision = "balsa-proxy-index", "balsa-proxy-revision"
)

// ReportToOrigin sends what the origin of a call needs for its memory budget, its audit log and its monotonic reads.
func ReportToOrigin(c *rpcinfo.Call, at reads.Position) {
	if c.ResponseBytes > 0 {
		grpc.SetHeader(c.Ctx, metadata.Pairs(metadataResponseBytes, strconv.Itoa(c.ResponseBytes)))
	}
	note := audit.NoteOf(c.Ctx)
	encoded, _ := json.Marshal(note) // it has only strings and bytes
	user := cmp.Or(authn.UserOf(c.Ctx), note.User)
	grpc.SetTrailer(c.Ctx, metadata.Pairs(metadataNote, string(encoded), metadataUser, user,
		metadataIndex, strconv.FormatInt(at.Index, 10), metadataRevision, strconv.FormatInt(at.Revision, 10)))
}

// ReportUser sends the user of a stream to its origin, which audits it.
func ReportUser(stream grpc.ServerStream) {
	stream.SendHeader(metadata.Pairs(metadataUser, authn.UserOf(stream.Context())))
}

// UserOf returns the user in a proxy's trailer, or in the header of a stream.
func UserOf(md metadata.MD) string { return valueOf(md, metadataUser) }

// ReadNote reports whether the proxy has sent an audit note.
func (r *Reply) ReadNote(note *audit.Note) bool {
	return json.Unmarshal([]byte(valueOf(r.Trailer, metadataNote)), note) == nil
}

// NoteRelayed is called before a client learns anything of the reply.
func (r *Reply) NoteRelayed(f *Forwarder) {
	f.Reads.NoteRelayed(reads.Position{
		Index: numberOf(r.Trailer, metadataIndex), Revision: numberOf(r.Trailer, metadataRevision),
	})
}

// WantsNote reports whether the audit log of this member, or of the origin, needs the call's audit.Note.
func WantsNote(ctx context.Context, local *audit.Auditor) bool {
	if origin, _ := rpcinfo.OriginOf(ctx); origin.WantsNote {
		return true
	}
	method, _ := grpc.Method(ctx)
	isCostly := method == pb.Lease_LeaseRevoke_FullMethodName
	return local != nil && (!isCostly || local.Wants(method, nil, audit.OK))
}

func valueOf(md metadata.MD, key string) string { return strings.Join(md[key], "") }

func numberOf(md metadata.MD, key string) int64 {
	n, _ := strconv.ParseInt(valueOf(md, key), 10, 64)
	return n
}
