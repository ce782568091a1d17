package etcdapi

import (
	"slices"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
)

func TestIs(t *testing.T) {
	known := rpctypes.ErrGRPCTimeout
	for _, test := range []struct {
		err         error
		is, extends bool
	}{
		{nil, false, false},
		{rpctypes.ErrGRPCNoLeader, false, false},
		{status.Error(codes.Unknown, "etcdserver: request timed out"), true, true},
		{rpctypes.ErrGRPCTimeoutDueToLeaderFail, false, true},
	} {
		is, extends := IsError(test.err, known), IsOrExtendsError(test.err, known)
		if is != test.is || extends != test.extends {
			t.Errorf("%v: got %v and %v", test.err, is, extends)
		}
	}
}

func TestFromCancelReason(t *testing.T) {
	for reason, want := range map[string]error{
		"":                                nil,
		"balsa: memory limit of 1 GB":     ErrMemoryLimit,
		rpctypes.ErrGRPCUserEmpty.Error(): rpctypes.ErrGRPCUserEmpty,
	} {
		if got := FromCancelReason(reason); got != want {
			t.Errorf("%q: got %v", reason, got)
		}
	}
}

func TestSplitStatus(t *testing.T) {
	alarms, others := SplitStatus([]string{"etcdserver: no leader", "memberID:7  alarm:NOSPACE ", "balsa: it waits"})
	if !slices.Equal(alarms, []StatusAlarm{{7, "NOSPACE"}}) || !slices.Equal(others, []string{"balsa: it waits"}) {
		t.Errorf("got %v and %q", alarms, others)
	}
}
