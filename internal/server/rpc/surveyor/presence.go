package surveyor

import (
	"context"

	"google.golang.org/grpc"

	"github.com/balsa-raft/balsa/internal/base/wakeup"
	"github.com/balsa-raft/balsa/internal/diagnosis"
	"github.com/balsa-raft/balsa/internal/server/etcdapi/grpcjson"
)

// Presence is what a survey shows of whether a member is running. The zero value means that it shows nothing.
type Presence = diagnosis.Presence

// The presences: see diagnosis.Presence.
const (
	Serving = diagnosis.Serving
	Heard   = diagnosis.Heard
	Silent  = diagnosis.Silent
)

// AskPresences is a client of Service. It returns the presence of each member, by ID.
func AskPresences(ctx context.Context, conn *grpc.ClientConn) (map[uint64]Presence, error) {
	// A cached survey could show a member that had stopped before this call as serving.
	if !wakeup.Sleep(ctx, 2*surveyAge) {
		return nil, ctx.Err()
	}
	var s diagnosis.Survey
	if err := grpcjson.Call(ctx, conn, diagnosis.MethodSurvey, empty{}, &s); err != nil {
		return nil, err
	}
	all := map[uint64]Presence{}
	for _, o := range s.Observations {
		all[uint64(o.ID)] = s.Presence(o.ID)
	}
	return all, nil
}
