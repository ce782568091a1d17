package instance_test

import (
	"context"

	"github.com/balsa-raft/balsa/internal/dev/testkit/testserver"
	"github.com/balsa-raft/balsa/internal/server/instance"
)

func init() {
	instance.OpenTestServer = func(ctx context.Context, c instance.Config) (*instance.Server, error) {
		return testserver.Open(ctx, testserver.Config(c))
	}
}
