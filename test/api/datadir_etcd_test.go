package api_test

import (
	"errors"
	"io"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/transport/memnet"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// TestBesideEtcdsData: etcd's directory stops only a start that would bootstrap a cluster.
func TestBesideEtcdsData(t *testing.T) {
	for name, open := range map[string]func(*testing.T, balsa.Config) (io.Closer, error){
		"Open": func(t *testing.T, c balsa.Config) (io.Closer, error) {
			return balsa.Open(t.Context(), c, &twoRestores{})
		},
		"OpenHost": func(t *testing.T, c balsa.Config) (io.Closer, error) { return balsa.OpenHost(t.Context(), c) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				files := memfs.New()
				start := func(dir string, members ...balsa.Member) (string, error) {
					log := &gatedLog{wait: func() {}}
					member, err := open(t, balsa.Config{Dir: dir, ID: 1, Listen: "n1:1", Members: members, FS: files,
						Network: memnet.New().Host("n1"), Logger: slog.New(slog.NewTextHandler(log, nil))})
					if err == nil {
						err = member.Close()
					}
					return log.String(), err
				}
				self := balsa.Member{ID: 1, Address: "n1:1"}
				_, err := start("own", self)
				if errors.Join(err, files.MkdirAll("own/member/snap"), files.MkdirAll("new/member/snap")) != nil {
					t.Fatal(err)
				}
				if log, err := start("own", self); err != nil || strings.Count(log, "ignoring etcd's data") != 1 {
					t.Errorf("a member with data: %v\n%s", err, log)
				}
				if _, err := start("new", self); err == nil || !strings.Contains(err.Error(), "has etcd's data") {
					t.Errorf("an initial member without data: %v", err)
				}
				if log, err := start("new"); err != nil || !strings.Contains(log, "ignoring etcd's data") {
					t.Errorf("a server that waits to be added: %v\n%s", err, log)
				}
			})
		})
	}
}
