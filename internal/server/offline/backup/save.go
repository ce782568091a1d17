package backup

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"io"
	"os"
	"path/filepath"

	"github.com/balsa-raft/balsa/internal/base/osfile"
	"github.com/balsa-raft/balsa/internal/server/etcddata"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
)

// Save downloads a snapshot of all keys, their history and the leases from a Balsa or etcd server, and writes it to a
// file as `etcdctl snapshot save` does. The file is renamed into place only once it is complete, verified and synced,
// so an existing file is either replaced by a valid one or left unchanged. progress, if not nil, is called periodically
// with the bytes received and the total. Save fails if path leads to a pipe, a device or a socket.
//
// Save uses little memory regardless of the snapshot's size, so it leaves Info.Keys and Info.Hash unset. Read computes
// those.
//
// A member without a quorum sends its own state, which may be stale. SaveIf can reject that.
func Save(
	ctx context.Context, server grpc.ClientConnInterface, path string, progress func(done, total int64),
) (Info, error) {
	return SaveIf(ctx, server, path, progress, func(Info) error { return nil })
}

// SaveIf is Save, but calls check before it renames the file into place. If check returns an error, SaveIf wraps it,
// and leaves an existing file unchanged.
func SaveIf(
	ctx context.Context, server grpc.ClientConnInterface, path string, progress func(done, total int64),
	check func(Info) error,
) (Info, error) {
	info, err := save(ctx, server, path, progress, check)
	if err != nil {
		return Info{}, fmt.Errorf("backup: save %s: %w", path, err)
	}
	return info, nil
}

func save(
	ctx context.Context, server grpc.ClientConnInterface, path string, progress func(done, total int64),
	check func(Info) error,
) (Info, error) {
	if err := osfile.CheckReplaceable(path); err != nil { // Publish would notice only after the download
		return Info{}, err
	}
	ctx, cancel := context.WithCancel(ctx) // cancel ends the stream
	defer cancel()
	stream, err := pb.NewMaintenanceClient(server).Snapshot(ctx, &pb.SnapshotRequest{},
		grpc.MaxCallRecvMsgSize(blobBytesMax))
	if err != nil {
		return Info{}, err
	}
	f, err := os.CreateTemp(filepath.Dir(path), filepath.Base(path)+".part-*")
	if err != nil {
		return Info{}, err
	}
	defer osfile.Remove(f.Name()) // on success it has already been renamed
	err = receive(stream, f, progress)
	if err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return Info{}, err
	}
	info, err := scan(f.Name())
	if err == nil {
		err = check(info)
	}
	if err == nil {
		err = etcddata.Publish(f.Name(), path)
	}
	return info, err
}

// blobBytesMax is the size limit of one chunk of the snapshot stream.
const blobBytesMax = 64 << 20

// receive writes the snapshot stream, and verifies its trailing checksum.
func receive(
	stream grpc.ServerStreamingClient[pb.SnapshotResponse], w io.Writer, progress func(done, total int64),
) error {
	sum := trailingSum{Hash: sha256.New()}
	done := int64(0)
	for {
		part, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return sum.check()
		}
		if err != nil {
			return err
		}
		if _, err := w.Write(part.Blob); err != nil {
			return err
		}
		sum.add(part.Blob)
		done += int64(len(part.Blob))
		if progress != nil {
			progress(done, done+int64(part.RemainingBytes))
		}
	}
}

// trailingSum hashes a stream that ends with its own checksum.
type trailingSum struct {
	hash.Hash
	tail []byte // the last bytes, which may be the checksum
}

func (s *trailingSum) add(b []byte) {
	s.tail = append(s.tail, b...)
	if n := len(s.tail) - sha256.Size; n > 0 {
		s.Write(s.tail[:n])
		s.tail = append(s.tail[:0], s.tail[n:]...)
	}
}

func (s *trailingSum) check() error {
	if got := s.Sum(nil); string(got) != string(s.tail) {
		return errors.New("the snapshot is incomplete: it does not end with its sha256; try again")
	}
	return nil
}

// scan returns the Info of a saved file, which also proves that it is readable. receive has verified its checksum.
func scan(path string) (Info, error) {
	info := Info{Kind: EtcdFile}
	var err error
	if info.Bytes, info.Verified, err = checkSize(path); err != nil {
		return Info{}, err
	}
	db, err := etcddata.OpenDB(path)
	if err != nil {
		return Info{}, err
	}
	defer db.Close()
	info.describeFile(db)
	info.Compacted, info.Revision = db.Compacted, db.Revision
	info.Leases, info.Versions, err = db.Count()
	return info, err
}
