package instance

import (
	"regexp"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/server/call/rpcinfo"
	"github.com/balsa-raft/balsa/internal/server/member/callctx"
	"github.com/balsa-raft/balsa/internal/server/rpc"
)

func TestSlowRequestBlamesDisk(t *testing.T) {
	const leader, follower = 0, 1
	for name, test := range map[string]struct {
		stalled, called int
		pause           time.Duration
		want            string
	}{
		"follower pauses": {follower, follower, 600 * time.Millisecond, "this member's disk"},
		"follower stalls": {follower, follower, 4 * time.Second, "this member's disk"},
		"leader pauses":   {leader, leader, 600 * time.Millisecond, "this member's disk"},
		"leader stalls":   {leader, leader, 4 * time.Second, "this member's disk"},
		"at a follower":   {leader, follower, 4 * time.Second, "the leader's disk"},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				log := &lockedBuffer{}
				var all []*testServer
				for _, c := range initialMembersOf(t, 3) {
					c.ElectionTimeout, c.HeartbeatInterval = time.Second, 100*time.Millisecond
					c.Logger, c.ScrubInterval = warnings(log), -1
					all = append(all, open(t, c))
				}
				awaitLeaderFirst(t, all)
				if test.called != test.stalled { // otherwise the followers commit without the leader's disk
					all[2].Close()
				}
				time.Sleep(5 * time.Second)
				time.AfterFunc(test.pause, all[test.stalled].stallWALSyncs(t))
				caller{t, all[test.called].conn}.call("Put", `key: "k"`)
				time.Sleep(5 * time.Second)
				expectText(t, regexp.MustCompile(`waited_for=.*`).FindString(log.String()), test.want)
			})
		})
	}
}

// TestSlowRequestAfterTransfer: the election is only the result of the previous leader's stall.
func TestSlowRequestAfterTransfer(t *testing.T) { simulate(t, testSlowRequestAfterTransfer) }

func testSlowRequestAfterTransfer(t *testing.T) {
	all := clusterOnHosts(t)
	time.Sleep(5 * time.Second)
	s := all[1]
	ctx := &callctx.Unary{Began: time.Now(), Term: s.View.Term.Load()}
	all[0].stallWALSyncs(t)
	caller{t, s.conn}.callAsync("Put", `key: "k"`)
	eventually(t, "leadership has moved", func() bool { return s.View.HasLeader() && s.View.Term.Load() > ctx.Term })
	call := &rpcinfo.Call{Ctx: ctx, Took: time.Since(ctx.Began)}
	expectText(t, rpc.NewInterceptor(s.Member).WaitedFor(call), "the leader's disk")
}
