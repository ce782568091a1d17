package rpc

import (
	"context"
	"errors"
	"slices"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/recording"
	"github.com/balsa-raft/balsa/internal/server/authn"
	"github.com/balsa-raft/balsa/internal/server/call/rpcinfo"
	"github.com/balsa-raft/balsa/internal/server/etcdapi/usagepb"
	"github.com/balsa-raft/balsa/internal/server/member"
	"github.com/balsa-raft/balsa/internal/server/member/access"
	"github.com/balsa-raft/balsa/internal/server/member/part"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// recorderService sends recordings of this member to "balsa record".
type recorderService struct {
	config  *member.Config
	node    part.Node
	streams *member.Streams
	access  *access.Checker
}

func newRecorderService(m *member.Member) *recorderService {
	return &recorderService{config: &m.Config, node: m.Node, streams: m.Streams, access: m.Access}
}

func (s *recorderService) description() *grpc.ServiceDesc {
	return &grpc.ServiceDesc{ServiceName: "balsa.usage.Recorder", Streams: []grpc.StreamDesc{{
		StreamName: "Record", ServerStreams: true,
		Handler: func(_ any, stream grpc.ServerStream) error { return s.record(stream) },
	}}}
}

func (s *recorderService) record(stream grpc.ServerStream) error {
	q := new(usagepb.RecordQuestion)
	if err := stream.RecvMsg(q); err != nil {
		return err
	}
	ctx, done, err := s.streams.Begin(stream.Context())
	if err != nil {
		return err
	}
	defer done()
	s.config.Logger.Info("started a recording for a client", "client", rpcinfo.ClientAddress(ctx), "values",
		!q.NoValues)
	// The cause is written at the end of the recording as human-readable text.
	running, stop := context.WithCancelCause(context.WithoutCancel(ctx))
	defer stop(nil)
	context.AfterFunc(ctx, func() { stop(errors.New(status.Convert(context.Cause(ctx)).Message())) })
	o := recording.Options{NoValues: q.NoValues, PartBytes: int(q.PartBytes), Secrets: authSecrets{}}
	err = s.node.Record(running, recordWriter{s.access, stream}, o)
	switch _, isStatus := status.FromError(err); {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case errors.Is(err, recording.ErrBusy):
		return status.Error(codes.ResourceExhausted, "balsa: "+err.Error())
	case !isStatus:
		return status.Error(codes.Unavailable, err.Error())
	}
	return err
}

// authSecrets keeps password hashes and the token key out of recordings, which are attached to bug reports.
type authSecrets struct{}

// HasSecret implements recording.SecretFinder.
func (authSecrets) HasSecret(data []byte) bool {
	var c kv.Command
	if len(data) < host.HeaderBytes || c.UnmarshalBinary(data[host.HeaderBytes:]) != nil {
		return true // nothing shows that it has none
	}
	return c.Auth != nil && len(c.Auth.Hash)+len(c.Auth.Key) > 0
}

// recordWriter sends a recording for as long as its client is authorized.
type recordWriter struct {
	access *access.Checker
	stream grpc.ServerStream
}

func (w recordWriter) Write(b []byte) (int, error) {
	ctx := w.stream.Context()
	err := w.access.Reauthorize(ctx, rpcinfo.Methods[rpcinfo.RecordMethod], nil, nil, authn.IdentityOf(ctx))
	if err != nil {
		return 0, err
	}
	for data := range slices.Chunk(b, SnapshotBlobBytes) {
		if err := w.stream.SendMsg(&usagepb.RecordAnswer{Data: data}); err != nil {
			return 0, err
		}
	}
	return len(b), nil
}
