package backup

import (
	"errors"
	"testing"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

func TestConfirmation(t *testing.T) {
	var (
		read       = confirmation{revision: 5}
		timedOut   = confirmation{err: status.Error(codes.DeadlineExceeded, "late")}
		noLeader   = confirmation{err: rpctypes.ErrGRPCNoLeader}
		atLearner  = confirmation{err: rpctypes.ErrGRPCNotSupportedForLearner}
		confirmed  = Info{Revision: 5, Cluster: 1}
		marked     = Info{Revision: 5, Cluster: 1, Unconfirmed: true}
		ofEtcd     = Info{Revision: 5}
		ofLateEtcd = Info{Revision: 4}
	)
	for _, test := range []struct {
		read confirmation
		file Info
		want error
	}{
		{read, confirmed, nil}, {read, ofEtcd, nil}, {atLearner, confirmed, nil},
		{read, marked, ErrUnconfirmed}, {read, ofLateEtcd, ErrUnconfirmed}, {atLearner, ofEtcd, ErrUnconfirmed},
		{timedOut, ofEtcd, ErrUnconfirmed}, {noLeader, ofEtcd, ErrUnconfirmed},
	} {
		if got := test.read.checkFile(test.file); !errors.Is(got, test.want) {
			t.Errorf("%+v: got %v", test, got)
		}
	}
	if atLearner.checkQuorum() != nil || timedOut.checkQuorum() == nil || noLeader.checkQuorum() == nil {
		t.Error("only a member without a quorum must be skipped")
	}
}
