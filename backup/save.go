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

	"github.com/balsa-raft/balsa/internal/etcd/etcddata"
	"github.com/balsa-raft/balsa/vfs"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
)

// Save asks a server, of Balsa or etcd, for a snapshot of all keys, their history and the leases, and writes it to
// a file as `etcdctl snapshot save` does. The file gets its name only when it is complete, verified and on disk.
// So a file that is there already is replaced by a good one, or stays. progress, which may be nil, is called now
// and then with how much has come, and of how much.
//
// Save takes little memory, however large the snapshot is. So Info has neither Keys nor Hash. Read finds those.
func Save(
	ctx context.Context, server grpc.ClientConnInterface, path string, progress func(done, total int64),
) (Info, error) {
	info, err := save(ctx, server, path, progress)
	if err != nil {
		return Info{}, fmt.Errorf("backup: save %s: %w", path, err)
	}
	return info, nil
}

func save(
	ctx context.Context, server grpc.ClientConnInterface, path string, progress func(done, total int64),
) (Info, error) {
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
	defer os.Remove(f.Name()) // if all goes well it has been renamed by then
	err = receive(stream, f, progress)
	if err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return Info{}, err
	}
	info, err := scan(f.Name())
	if err == nil {
		err = os.Rename(f.Name(), path)
	}
	if err == nil {
		err = vfs.OS().SyncDir(filepath.Dir(path))
	}
	return info, err
}

// blobBytesMax is the longest part of a snapshot that is accepted.
const blobBytesMax = 64 << 20

// receive writes what comes, and checks the checksum at its end.
func receive(
	stream grpc.ServerStreamingClient[pb.SnapshotResponse], w io.Writer, progress func(done, total int64),
) error {
	sum := tailedSum{Hash: sha256.New()}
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

// tailedSum computes the checksum of bytes that end with their own checksum.
type tailedSum struct {
	hash.Hash
	tail []byte // the last bytes, which may be the checksum
}

func (s *tailedSum) add(b []byte) {
	s.tail = append(s.tail, b...)
	if n := len(s.tail) - sha256.Size; n > 0 {
		s.Write(s.tail[:n])
		s.tail = append(s.tail[:0], s.tail[n:]...)
	}
}

func (s *tailedSum) check() error {
	if got := s.Sum(nil); string(got) != string(s.tail) {
		return errors.New("the snapshot is incomplete: it does not end with its sha256; try again")
	}
	return nil
}

// scan describes what a saved file holds, and so shows that it can be read.
func scan(path string) (Info, error) {
	info := Info{Kind: EtcdFile}
	var err error
	if info.Bytes, info.Verified, err = checkSum(path); err != nil {
		return Info{}, err
	}
	db, err := etcddata.OpenDB(path)
	if err != nil {
		return Info{}, err
	}
	defer db.Close()
	info.Version, info.Corrupt, info.Compacted, info.Revision = db.Version, db.Corrupt(), db.Compacted, db.Revision
	info.Leases, info.Versions, err = db.Count()
	return info, err
}
