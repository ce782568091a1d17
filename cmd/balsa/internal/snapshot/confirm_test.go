package snapshot

import (
	"errors"
	"testing"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/balsa-raft/balsa/internal/server/offline/backup"
)

func TestConfirmation(t *testing.T) {
	var (
		read       = confirmation{revision: 5}
		timedOut   = confirmation{err: status.Error(codes.DeadlineExceeded, "late")}
		noLeader   = confirmation{err: rpctypes.ErrGRPCNoLeader}
		atLearner  = confirmation{err: rpctypes.ErrGRPCNotSupportedForLearner}
		confirmed  = backup.Info{Revision: 5, Cluster: 1}
		marked     = backup.Info{Revision: 5, Cluster: 1, Unconfirmed: true}
		ofEtcd     = backup.Info{Revision: 5}
		ofLateEtcd = backup.Info{Revision: 4}
	)
	for _, test := range []struct {
		read confirmation
		file backup.Info
		want error
	}{
		{read, confirmed, nil}, {read, ofEtcd, nil}, {atLearner, confirmed, nil},
		{read, marked, errUnconfirmed}, {read, ofLateEtcd, errUnconfirmed}, {atLearner, ofEtcd, errUnconfirmed},
		{timedOut, ofEtcd, errUnconfirmed}, {noLeader, ofEtcd, errUnconfirmed},
	} {
		if got := test.read.checkFile(test.file); !errors.Is(got, test.want) {
			t.Errorf("%+v: got %v", test, got)
		}
	}
	if atLearner.checkQuorum() != nil || timedOut.checkQuorum() == nil || noLeader.checkQuorum() == nil {
		t.Error("only a member without a quorum must be skipped")
	}
}
