package authn

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa/internal/base/ratelog"
	"github.com/balsa-raft/balsa/internal/store/auth"
)

// TestManyFailedLogins: some of them are logged, along with their total.
func TestManyFailedLogins(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		logger, failed := slog.New(slog.NewTextHandler(&log, nil)), &failedLogins{}
		for range 3 * ratelog.Burst {
			failed.Log(logger, "a:1", auth.User{Name: "ann"}, false)
		}
		time.Sleep(ratelog.Period)
		failed.Log(logger, "a:1", auth.User{Name: "ann"}, false)
		if got := strings.Count(log.String(), "login"); got != ratelog.Burst+1 {
			t.Errorf("%d lines", got)
		}
		if !strings.Contains(log.String(), fmt.Sprintf("others-since-the-last-line=%d", 2*ratelog.Burst)) {
			t.Errorf("the log does not say how many there were:\n%s", &log)
		}
	})
}
