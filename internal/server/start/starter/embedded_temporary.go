package starter

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"syscall"

	"github.com/balsa-raft/balsa/internal/base/oserr"
	"github.com/balsa-raft/balsa/internal/base/osfile"
	"github.com/balsa-raft/balsa/internal/network/endpoint"
)

// portAttempts bounds the starts that fail because another socket has taken the chosen peer port.
const portAttempts = 10

// StartTemporary is StartEmbedded for tests. The member runs without fsync in a new temporary directory, which is
// deleted once it has stopped. Unless the flags have peer URLs, it listens for peers on a free port.
func StartTemporary(ctx context.Context, o Embedded) (*Service, error) {
	_, listens := o.Flags["listen-peer-urls"]
	_, advertises := o.Flags["initial-advertise-peer-urls"]
	if listens || advertises {
		return startInTempDir(ctx, o, nil)
	}
	for attempt := 1; ; attempt++ {
		url, err := freePeerURL()
		if err != nil {
			return nil, err
		}
		peerFlags := map[string]string{"listen-peer-urls": url, "initial-advertise-peer-urls": url}
		service, err := startInTempDir(ctx, o, peerFlags)
		if attempt == portAttempts || !oserr.Is(err, syscall.EADDRINUSE) {
			return service, err
		}
	}
}

func startInTempDir(ctx context.Context, o Embedded, moreFlags map[string]string) (*Service, error) {
	dir, err := os.MkdirTemp("", "balsa-test-")
	if err != nil {
		return nil, fmt.Errorf("cannot create a data directory: %w; set TMPDIR to a writable directory", err)
	}
	flags := map[string]string{"data-dir": dir, "unsafe-no-fsync": "true"}
	maps.Copy(flags, moreFlags)
	maps.Copy(flags, o.Flags)
	o.Flags, o.tempDir = flags, dir
	service, err := StartEmbedded(ctx, o)
	if err != nil {
		return nil, errors.Join(err, osfile.RemoveAll(dir))
	}
	return service, nil
}

// freePeerURL returns a URL whose port was free just now. With port 0, the member would advertise port 2380, so the
// members that a test adds would dial whichever server has that port.
func freePeerURL() (string, error) {
	l, err := endpoint.FreeOnClose(net.Listen("tcp", "127.0.0.1:0"))
	if err != nil {
		return "", fmt.Errorf("cannot find a free peer port: %w", err)
	}
	defer l.Close()
	return "http://" + l.Addr().String(), nil
}
