package client

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/lifecycle/condition"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

func TestWaitingMemberSaysWhy(t *testing.T) {
	standby := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set(condition.Header, string(condition.Migrating))
		http.Error(w, "[-]running failed: waiting for etcd", http.StatusServiceUnavailable)
	}))
	defer standby.Close()
	c := &Client{Endpoints: []string{standby.URL}, Format: "simple", dialTimeout: time.Minute, Timeout: time.Minute}
	if err := c.check(); err != nil {
		t.Fatal(err)
	}
	got := fmt.Sprint(c.Call(t.Context(), true, nil))
	if !strings.Contains(got, "waiting for etcd") || !strings.Contains(got, "balsa doctor") {
		t.Error(got)
	}
}

func TestUnknownOutcomeNamesItsCheck(t *testing.T) {
	got := CallError(CheckWith(status.Error(codes.DeadlineExceeded, "timed out"), "the users"), false).Error()
	if got != "timed out: the change may or may not have been applied; check the users before you retry" {
		t.Error(got)
	}
}

func TestProbeConditionIsInTheHeader(t *testing.T) {
	text := []byte("[-]disk failed: the disk is full")
	header := http.Header{}
	if got := probeCondition(header, text); got != nil {
		t.Errorf("without the header: got %v", got)
	}
	header.Set(condition.Header, string(condition.Migrating))
	if got := condition.Of(probeCondition(header, text)); got != condition.Migrating {
		t.Errorf("got %q", got)
	}
}
