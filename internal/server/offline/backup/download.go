package backup

import (
	"cmp"
	"context"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
)

// Download is Save as "balsa snapshot save" needs it.
type Download struct {
	// IsLocal accepts a member's own state. Otherwise the snapshot must have every write that was acknowledged before.
	IsLocal bool
	// ConfirmTimeout bounds the wait for a quorum, as ConfirmTimeoutMax does.
	ConfirmTimeout time.Duration
	Progress       func(done, total int64)

	// Save sets these.
	Info          Info
	ServerVersion string
}

// Save saves a server's snapshot at path. After ErrUnconfirmed another member may have an acceptable one.
func (d *Download) Save(ctx context.Context, conn *grpc.ClientConn, path string) (err error) {
	check := func(Info) error { return nil }
	if !d.IsLocal {
		read := confirm(ctx, conn, min(ConfirmTimeoutMax, d.ConfirmTimeout))
		if err := read.checkQuorum(); err != nil {
			return err
		}
		check = read.checkFile
	}
	d.Info, err = SaveIf(ctx, versionConn{conn, &d.ServerVersion}, path, d.Progress, check)
	return err
}

// IsUnchecked reports whether neither Save nor the server has checked that the snapshot is current.
func (d *Download) IsUnchecked() bool { return d.IsLocal && d.Info.Cluster == 0 }

// versionConn records the server's version from a snapshot stream. The version in the file may be lower.
type versionConn struct {
	*grpc.ClientConn
	version *string
}

func (c versionConn) NewStream(ctx context.Context, desc *grpc.StreamDesc, method string,
	options ...grpc.CallOption) (grpc.ClientStream, error) {
	stream, err := c.ClientConn.NewStream(ctx, desc, method, options...)
	return versionStream{stream, c.version}, err
}

type versionStream struct {
	grpc.ClientStream
	version *string
}

func (s versionStream) RecvMsg(m any) error {
	err := s.ClientStream.RecvMsg(m)
	if r, ok := m.(*pb.SnapshotResponse); ok {
		*s.version = cmp.Or(*s.version, r.Version)
	}
	return err
}
