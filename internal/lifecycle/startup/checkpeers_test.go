package startup

import (
	"errors"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// TestPeersAreCheckedFirst: only at a first start with this release, and before anything has changed.
func TestPeersAreCheckedFirst(t *testing.T) {
	errTooOld := errors.New("too old")
	for name, test := range map[string]struct {
		hasMember, hasRun bool
		settings          Settings
		responses         []Peers
		checkErr          error
		want              string
	}{
		"an upgrade":  {hasMember: true, want: "check ask open"},
		"an old peer": {hasMember: true, checkErr: errTooOld, want: "check"},
		"a restart":   {hasMember: true, hasRun: true, checkErr: errTooOld, want: "ask open"},
		"a second attempt": {
			hasMember: true, settings: Settings{WasMember: true}, checkErr: errTooOld, want: "ask open",
		},
		"a new member":   {responses: []Peers{Expected}, want: "check ask open"},
		"one that waits": {responses: []Peers{Unconfirmed, Expected}, want: "check ask wait check ask open"},
		"an unsafe one": {
			settings: Settings{UnsafeBootstrap: true}, responses: []Peers{Unconfirmed}, want: "check ask open",
		},
	} {
		disk, s := memfs.New(), newScript(t)
		if s.must(disk.MkdirAll("data")); test.hasMember {
			_, err := datadir.Open(disk, "data", datadir.Identity{ClusterID: 1, Member: 1, Incarnation: 1})
			s.must(err)
		}
		if test.hasRun {
			_, err := datadir.NextEpoch(disk, "data", 1)
			s.must(errors.Join(err, datadir.RecordRelease(disk, "data")))
		}
		var steps []string
		did := func(step string, err error) error { steps = append(steps, step); return err }
		test.settings.Mode = ModeNew
		check := func() error { return did("check", test.checkErr) }
		err := drive(t.Context(), disk, "data", test.settings, check, func(step Step) (e expected) {
			switch step.Action {
			case Ask:
				if test.hasMember {
					return expected{peers: Silent, err: did("ask", nil)}
				}
				if !step.IsFirstStart {
					t.Errorf("%s: the cluster to join would not be checked", name)
				}
				e.peers, test.responses = test.responses[0], test.responses[1:]
				e.err = did("ask", nil)
			case Wait:
				e.err = did("wait", nil)
			default:
				e.err = did("open", nil)
			}
			return e
		})
		if got := strings.Join(steps, " "); got != test.want || errors.Is(err, errTooOld) != (got == "check") {
			t.Errorf("%s: %s, and %v", name, got, err)
		}
	}
}
