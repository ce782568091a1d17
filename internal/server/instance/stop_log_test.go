package instance

import (
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/base/asynclog"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// slowLog takes a while for each line.
type slowLog struct{ lockedBuffer }

func (l *slowLog) Write(b []byte) (int, error) {
	time.Sleep(10 * time.Millisecond)
	return l.lockedBuffer.Write(b)
}

func startWithSlowLog(t *testing.T) (*testServer, *slowLog) {
	log := &slowLog{}
	logger, flush := asynclog.New(slog.NewTextHandler(log, nil))
	t.Cleanup(flush)
	return startInitialMember(t, func(c *Config) { c.Logger = logger }), log
}

func TestCauseIsLoggedBeforeDone(t *testing.T) {
	simulate(t, func(t *testing.T) {
		s, log := startWithSlowLog(t)
		go s.node.Node.Close() // as the member does for a full disk or a corrupt store
		<-s.Done()
		if !strings.Contains(log.String(), `level=ERROR msg="this member has stopped"`) {
			t.Errorf("the log is:\n%s", log)
		}
	})
}

func TestRemovalIsNoFailure(t *testing.T) {
	simulate(t, func(t *testing.T) {
		s, log := startWithSlowLog(t)
		others := []*testServer{s.join(t, false), s.join(t, false)}
		eventually(t, "the removal", func() bool {
			remove := &pb.MemberRemoveRequest{ID: uint64(s.node.Status().ID)}
			_, err := pb.NewClusterClient(others[0].conn).MemberRemove(t.Context(), remove)
			return err == nil
		})
		<-s.Done()
		text := log.String()
		saysWhy := strings.Contains(text, `msg="this member has stopped" cause="balsa: this member was removed`)
		if !errors.Is(s.Err(), balsa.ErrRemoved) || !saysWhy || strings.Contains(text, "ERROR") {
			t.Errorf("Err is %v, and the log is:\n%s", s.Err(), text)
		}
	})
}
