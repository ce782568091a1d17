package instance

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/health/grpc_health_v1"

	"github.com/balsa-raft/balsa/internal/base/wakeup"
	"github.com/balsa-raft/balsa/internal/diagnosis"
	"github.com/balsa-raft/balsa/internal/health"
	"github.com/balsa-raft/balsa/internal/server/etcdapi/grpcjson"
)

// TestProbesDuringStall stalls the WALs of followers.
func TestProbesDuringStall(t *testing.T) { simulate(t, testProbesDuringStall) }

func testProbesDuringStall(t *testing.T) {
	one := startInitialMember(t, nil)
	two, three := one.join(t, false), one.join(t, false)
	time.Sleep(5 * time.Second)
	stall := func(s *testServer) (resume func()) {
		resume = s.stallWALSyncs(t)
		caller{t, one.conn}.callAsync("Put", `key: "k"`)
		eventually(t, "the signal shows the stall", func() bool {
			v := s.Config.Health.View()
			return v.Self.Stalled == health.WAL && s.Routing.Route() != nil
		})
		time.Sleep(time.Second) // the peers get the report
		return resume
	}

	resumeThree := stall(three)
	one.expectProbes(t, true, "is available")
	three.expectProbes(t, false, "is available")
	_, text := httpGet(t, three, "/metrics")
	for _, want := range []string{"balsa_disk_trouble 1", `balsa_degraded{component="wal"} 1`} {
		if !strings.Contains(text, want+"\n") {
			t.Errorf("the metrics lack %s", want)
		}
	}

	resumeTwo := stall(two)
	for _, s := range []*testServer{one, two, three} {
		s.expectProbes(t, false, "Writes fail")
	}
	var anonymous diagnosis.Survey
	err := grpcjson.Call(t.Context(), one.conn, diagnosis.MethodQuorum, struct{}{}, &anonymous)
	if d := diagnosis.Diagnose(anonymous, diagnosis.Options{}); !strings.Contains(d.Summary, "Writes fail") {
		t.Errorf("without a login: %+v, %v", d, err)
	}

	resumeTwo()
	resumeThree()
	time.Sleep(20 * time.Second)
	three.expectProbes(t, true, "is healthy")
}

// expectProbes also checks that the member is live, and that all responses together take less than a second.
func (s *testServer) expectProbes(t *testing.T, healthy bool, summary string) {
	t.Helper()
	started := time.Now()
	for path, want := range map[string]bool{
		"/livez": true, "/health?serializable=true": true, "/metrics": true, "/readyz": healthy, "/health": healthy,
	} {
		code, body := httpGet(t, s, path)
		if (code == http.StatusOK) != want {
			t.Errorf("%s of %s: %d %s", path, s.config.Name, code, body)
		}
	}
	live, err := grpc_health_v1.NewHealthClient(s.conn).Check(t.Context(), &grpc_health_v1.HealthCheckRequest{})
	if live.GetStatus() != grpc_health_v1.HealthCheckResponse_SERVING {
		t.Errorf("gRPC health: %v, %v", live, err)
	}
	caller{t, s.conn}.mustCall("Status", "")
	var d diagnosis.Diagnosis
	err = grpcjson.Call(t.Context(), s.conn, diagnosis.MethodDiagnose, struct{}{}, &d)
	if !strings.Contains(d.Summary, summary) {
		t.Errorf("the diagnosis of %s: %+v, %v", s.config.Name, d, err)
	}
	if time.Since(started) >= time.Second {
		t.Errorf("%s took %v to respond", s.config.Name, time.Since(started))
	}
}

// TestProbesWaitForSlowRead: a slow read passes, and one that hangs fails like a client's.
func TestProbesWaitForSlowRead(t *testing.T) {
	for _, path := range []string{"/readyz", "/health"} {
		for delay, want := range map[time.Duration]int{3 * time.Second: 200, time.Hour: 503} {
			t.Run(fmt.Sprint(path, " ", delay), func(t *testing.T) {
				simulate(t, func(t *testing.T) {
					s := start(t, nil)
					s.delayReads(delay)
					started := time.Now()
					code, body := httpGet(t, s, path)
					if code != want || time.Since(started) > s.Config.Timeout+time.Second {
						t.Errorf("after %v: %d %s", time.Since(started), code, body)
					}
				})
			})
		}
	}
}

// TestProbesStopAtFault: a read may hang before the cause is known.
func TestProbesStopAtFault(t *testing.T) {
	for _, path := range []string{"/readyz", "/health"} {
		for fault, limit := range map[time.Duration]time.Duration{
			300 * time.Millisecond: time.Second, 2 * time.Second: 2500 * time.Millisecond,
		} {
			t.Run(fmt.Sprint(path, " ", fault), func(t *testing.T) {
				simulate(t, func(t *testing.T) {
					s := start(t, nil)
					s.delayReads(time.Hour)
					time.AfterFunc(fault, s.node.loseLeader)
					started := time.Now()
					code, body := httpGet(t, s, path)
					if code != 503 || !strings.Contains(body, "no leader") || time.Since(started) >= limit {
						t.Errorf("after %v: %d %s", time.Since(started), code, body)
					}
				})
			})
		}
	}
}

func (s *testServer) delayReads(delay time.Duration) {
	s.node.read.Store(new(func(ctx context.Context) error {
		wakeup.Sleep(ctx, delay)
		return ctx.Err()
	}))
}
