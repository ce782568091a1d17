package etcdapi

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/status"
)

// etcd's API identifies an error only by its text, in a gRPC status, in the reason for a canceled watch, or in the
// Errors of a StatusResponse. So none of these texts may change.

// IsError reports whether a call has failed with one of the errors of package rpctypes.
func IsError(err error, known ...error) bool {
	message := status.Convert(err).Message()
	return slices.ContainsFunc(known, func(e error) bool { return message == rpctypes.ErrorDesc(e) })
}

// IsOrExtendsError is Is, but allows details after the known text.
func IsOrExtendsError(err error, known ...error) bool {
	return slices.ContainsFunc(known, func(e error) bool { return startsWith(err, rpctypes.ErrorDesc(e)) })
}

// IsBalsaOnly reports whether a call has failed with an error that etcd does not have.
func IsBalsaOnly(err error) bool { return startsWith(err, "balsa: ") }

// ErrMemoryLimit starts the errors that the memory limit causes.
var ErrMemoryLimit = errors.New("balsa: memory limit")

func startsWith(err error, prefix string) bool {
	return strings.HasPrefix(status.Convert(err).Message(), prefix)
}

// FromCancelReason returns why a watch was canceled, if it is ErrMemoryLimit or an error of authentication, or nil.
func FromCancelReason(reason string) error {
	if strings.HasPrefix(reason, ErrMemoryLimit.Error()) {
		return ErrMemoryLimit
	}
	for _, err := range []error{
		rpctypes.ErrGRPCUserEmpty, rpctypes.ErrGRPCInvalidAuthToken, rpctypes.ErrGRPCAuthOldRevision,
		rpctypes.ErrGRPCPermissionDenied,
	} {
		if reason == err.Error() {
			return err
		}
	}
	return nil
}

// MetadataWarnings in the header of Status has what an operator should fix at a member that is healthy. In the Errors,
// it would make Cluster API and etcd-operator take the member for unhealthy.
const MetadataWarnings = "balsa-warnings-bin"

// StatusAlarm is one of the Errors of a StatusResponse.
type StatusAlarm struct {
	Member uint64
	Type   string
}

const alarmFormat = "memberID:%d alarm:%s"

func (a StatusAlarm) String() string { return fmt.Sprintf(alarmFormat, a.Member, a.Type) }

// SplitStatus sorts the Errors of a StatusResponse. It drops the lack of a leader, for which there is a field.
func SplitStatus(all []string) (alarms []StatusAlarm, others []string) {
	for _, text := range all {
		var a StatusAlarm
		if n, _ := fmt.Sscanf(text, alarmFormat, &a.Member, &a.Type); n == 2 {
			alarms = append(alarms, a)
		} else if text != rpctypes.ErrNoLeader.Error() {
			others = append(others, text)
		}
	}
	return alarms, others
}

// HasAlarm searches the Errors of a StatusResponse. It also finds an alarm for which etcd names no member.
func HasAlarm(all []string, alarmType string) bool {
	return slices.ContainsFunc(all, func(text string) bool { return strings.Contains(text, alarmType) })
}
