package etcdapi

import (
	"fmt"
	"slices"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// OpenCalls are the calls that --auth-open-calls can exempt from authentication, as older releases of etcd did.
var OpenCalls = []string{
	"AlarmList", "Compact", "LeaseGrant", "LeaseKeepAlive", "LeaseLeases", "LeaseTimeToLive", "MemberList", "Status",
}

// OpenCallOf returns the element of OpenCalls that covers a request, or "". None covers a request that returns keys.
func OpenCallOf(request any) string {
	switch r := request.(type) {
	case *pb.AlarmRequest:
		if r.Action == pb.AlarmRequest_GET {
			return "AlarmList"
		}
	case *pb.CompactionRequest:
		return "Compact"
	case *pb.LeaseGrantRequest:
		return "LeaseGrant"
	case *pb.LeaseKeepAliveRequest:
		return "LeaseKeepAlive"
	case *pb.LeaseLeasesRequest:
		return "LeaseLeases"
	case *pb.LeaseTimeToLiveRequest:
		if !r.Keys {
			return "LeaseTimeToLive"
		}
	case *pb.MemberListRequest:
		return "MemberList"
	case *pb.StatusRequest:
		return "Status"
	}
	return ""
}

// CheckOpenCalls rejects a name that is not in OpenCalls.
func CheckOpenCalls(names []string) error {
	for _, name := range names {
		if !slices.Contains(OpenCalls, name) {
			return fmt.Errorf("contains %q: choose from %s", name, strings.Join(OpenCalls, ", "))
		}
	}
	return nil
}
