package member

import (
	"context"
	"strings"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/server/internal/etcdapi"
	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
)

var processStart = time.Now()

// backupAge counts from the start of the process if no restorable moment is known, so that an alert also fires for an
// archive that has never worked.
func backupAge(a balsa.ArchiveStatus) time.Duration {
	if a.Newest.IsZero() {
		return time.Since(processStart)
	}
	return max(time.Since(a.Newest), 0)
}

// readBackup returns a metric that has a value only if there is an archive.
func readBackup(kind prometheus.ValueType, name, help string, value func(*state) float64) gaugeSpec {
	return readEach(kind, name, help, func(s *state, emit sink) {
		if s.node.Archive.Enabled {
			emit(value(s))
		}
	})
}

// backupErrorBytesMax keeps the header small. The rest of an error is only in the log.
const backupErrorBytesMax = 500

// SetBackupHeader adds the state of the archive to the response header. A failure is not among the errors of Status,
// because etcd's tools take a member with errors for unhealthy.
func SetBackupHeader(ctx context.Context, a balsa.ArchiveStatus) {
	if !a.Enabled {
		return
	}
	md := metadata.Pairs(etcdapi.MetadataBackupAge, "unknown")
	if !a.Newest.IsZero() {
		md.Set(etcdapi.MetadataBackupAge, backupAge(a).Round(time.Second).String())
	}
	if a.Error != "" {
		md.Set(etcdapi.MetadataBackupError, strings.Map(printable, a.Error[:min(len(a.Error), backupErrorBytesMax)]))
	}
	grpc.SetHeader(ctx, md) // it fails only outside of a call
}
