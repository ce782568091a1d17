package backups

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/dev/testkit/nodetest"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/etcdapi/grpcjson"
	"github.com/balsa-raft/balsa/internal/server/member/part"
	"github.com/balsa-raft/balsa/internal/server/settings/backuppolicy"
	"github.com/balsa-raft/balsa/internal/store/kv"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

type flags = backuppolicy.Flags

func policyOf(f flags) backuppolicy.Policy { return backuppolicy.Policy{}.WithFlags(f) }

// site is member 1 of the voters 1 to 3 and the learner 4, with all that it depends on.
type site struct {
	part.Node
	part.Store
	part.Peers
	backuppolicy.Archives
	t       *testing.T
	disk    *memfs.FS
	manager *Manager

	mu          sync.Mutex
	status      node.Status
	published   []kv.MemberAttributes
	responses   map[balsa.NodeID]backuppolicy.Policy // of the connected peers
	failing     balsa.NodeID                         // its calls fail
	lost        uint64                               // connections, to each peer
	calls       []balsa.NodeID
	transfers   []balsa.NodeID
	usedArchive string // the last argument of SetArchive
}

func onSite(t *testing.T, name string, test func(*site)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			s := &site{t: t, disk: memfs.New(), responses: map[balsa.NodeID]backuppolicy.Policy{}}
			s.status = node.Status{ID: 1, Members: []node.Member{
				{ID: 1, Incarnation: 1}, {ID: 2, Incarnation: 2}, {ID: 3, Incarnation: 3},
				{ID: 4, Incarnation: 4, Learner: true},
			}}
			s.check(s.disk.MkdirAll("data"))
			_, err := datadir.Open(s.disk, "data", datadir.Identity{ClusterID: 1, Member: 1, Incarnation: 1})
			s.check(err)
			_, err = datadir.NextEpoch(s.disk, "data", 1)
			s.check(errors.Join(err, datadir.RecordRelease(s.disk, "data")))
			test(s)
		})
	})
}

func (s *site) check(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *site) load(f flags, place string) (*Policy, error) {
	c := PolicyConfig{
		Flags: f, Complete: func(a node.Archive) *node.Archive { return &a }, Replica: s.status.Members[0].Learner,
		FS: s.disk, Dir: "data", Place: backuppolicy.Place{Dir: place}, Logger: slog.New(slog.DiscardHandler),
	}
	c.Flags.Archives = s
	if f.URL != "" && f.URL != backuppolicy.None {
		c.Archive, _ = s.Open(f.URL, f.Recipients, true)
	}
	return LoadPolicy(c)
}

// run runs the member until stop is called.
func (s *site) run(f flags) (stop func()) {
	p, err := s.load(f, "here")
	s.check(err)
	s.usedArchive = describe(p.Archive())
	p.SetArchive = func(_ context.Context, a *node.Archive) { s.change(func() { s.usedArchive = describe(a) }) }
	s.manager = New(nodetest.Given{Node: s, Store: s, Peers: s}.Base(), nil, p)
	ctx, cancel := context.WithCancel(s.t.Context())
	var running sync.WaitGroup
	running.Go(func() { s.manager.Run(ctx) })
	synctest.Wait()
	return func() { cancel(); running.Wait() }
}

func (s *site) change(do func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	do()
}

func (s *site) pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// openedStore has the arguments of Open as its text.
type openedStore struct{ unusableStore }

func (s *site) Open(url, recipients string, mayCreate bool) (*node.Archive, error) {
	if url == "/invalid" {
		return nil, errors.New("invalid")
	}
	a := &node.Archive{Store: openedStore{unusableStore{fmt.Errorf("%s %s %t", url, recipients, mayCreate)}}}
	a.Settings.URL, a.Settings.Recipients = url, recipients
	return a, nil
}

func describe(a *node.Archive) string {
	if a == nil {
		return "none"
	}
	return a.Store.(error).Error()
}

func (*site) IsMissing(context.Context, string) bool                    { return false }
func (*site) IsSameBucket(_, _ string) bool                             { return false }
func (*site) Done() <-chan struct{}                                     { return nil }
func (*site) Timeout(_ balsa.NodeID, least time.Duration) time.Duration { return least }
func (s *site) Members() []kv.MemberAttributes                          { return s.published }

func (s *site) Status() (st node.Status) {
	s.change(func() { st, st.Members = s.status, slices.Clone(s.status.Members) })
	return st
}

func (s *site) Connections() (all []node.Connection) {
	s.change(func() {
		for id := balsa.NodeID(2); id <= 4; id++ {
			_, isConnected := s.responses[id]
			all = append(all, node.Connection{ID: id, Connected: isConnected, Lost: s.lost})
		}
	})
	return all
}

func (s *site) TransferLeadership(_ context.Context, to balsa.NodeID) error {
	s.change(func() { s.transfers = append(s.transfers, to) })
	return nil
}

func (s *site) Conn(to balsa.NodeID) (grpc.ClientConnInterface, error) {
	return siteConn{s: s, to: to}, nil
}

type siteConn struct {
	grpc.ClientConnInterface
	s  *site
	to balsa.NodeID
}

func (c siteConn) Invoke(_ context.Context, _ string, _, response any, _ ...grpc.CallOption) (err error) {
	c.s.change(func() {
		c.s.calls = append(c.s.calls, c.to)
		response.(*grpcjson.Response).Data, err = json.Marshal(announcement{Policy: c.s.responses[c.to]})
		if c.to == c.s.failing {
			err = errors.New("failed")
		}
	})
	return err
}

type responses = map[balsa.NodeID]backuppolicy.Policy

func TestWhichPeersCount(t *testing.T) {
	const own, longer, unlimited = time.Hour, 2 * time.Hour, backuppolicy.Unlimited
	var unset backuppolicy.Policy
	keepsLonger := policyOf(flags{Retention: longer})
	for name, test := range map[string]struct {
		responses responses
		edit      func(*site)
		want      time.Duration
	}{
		"all voters":            {responses: responses{2: unset, 3: unset}, want: own},
		"a voter keeps more":    {responses: responses{2: unset, 3: keepsLonger}, want: longer},
		"a learner keeps more":  {responses: responses{2: unset, 3: unset, 4: keepsLonger}, want: longer},
		"a learner is no voter": {responses: responses{2: unset, 4: unset}, want: unlimited},
		"an invalid policy": {
			responses: responses{2: unset, 3: policyOf(flags{Retention: -1})}, want: unlimited,
		},
		"a failed call":              {responses{2: unset, 3: unset}, func(s *site) { s.failing = 3 }, unlimited},
		"a voter has never started":  {responses{2: unset}, func(s *site) { s.status.Members[2].Incarnation = 0 }, own},
		"this member is not yet one": {responses{2: unset, 3: unset}, func(s *site) { s.status.ID = 5 }, unlimited},
		"nor is it in an empty log":  {nil, func(s *site) { s.status.Members = s.status.Members[3:] }, unlimited},
		"a voter has only published": {responses{2: unset}, func(s *site) {
			s.status.Members[2].Incarnation, s.published = 0, []kv.MemberAttributes{{ID: 3, Name: "three"}}
		}, unlimited},
	} {
		onSite(t, name, func(s *site) {
			if s.responses = test.responses; test.edit != nil {
				test.edit(s)
			}
			defer s.run(flags{URL: "/a", Retention: own})()
			s.pass(time.Minute)
			if got := s.manager.Policy.Archive().Settings.Schedule(); got.Retention != test.want || got.IsAssumed {
				s.t.Errorf("got %+v", got)
			}
		})
	}
}

// TestAssumedRetention: the default is only assumed until any member has set a retention.
func TestAssumedRetention(t *testing.T) {
	former := policyOf(flags{Retention: time.Hour}).WithFlags(flags{})
	for name, test := range map[string]struct {
		learner backuppolicy.Policy
		want    bool
	}{
		"unset": {want: true}, "a former flag": {learner: former},
		"an outdated flag": {learner: policyOf(flags{Retention: time.Hour}).Outdated()},
	} {
		onSite(t, name, func(s *site) {
			s.responses = responses{2: {}, 3: {}, 4: test.learner}
			defer s.run(flags{URL: "/a"})()
			if got := s.manager.Policy.Archive().Settings.Schedule(); got.IsAssumed != test.want {
				s.t.Errorf("got %+v", got)
			}
		})
	}
}

func TestInheritedArchive(t *testing.T) {
	plain, encrypted := policyOf(flags{URL: "/a"}), policyOf(flags{URL: "/a", Recipients: "key"})
	for name, test := range map[string]struct {
		flags              flags
		responses          responses
		learner, promoting bool
		want               string // the URL, the recipients, and whether uploads may create the directory
	}{
		"from a voter":        {responses: responses{2: plain}, want: "/a  false"},
		"with its recipients": {responses: responses{2: encrypted}, want: "/a key false"},
		"only the recipients": {flags: flags{URL: "/b"}, responses: responses{2: encrypted}, want: "/b key true"},
		"encryption has ended": {
			flags: flags{Recipients: "none"}, responses: responses{2: encrypted}, want: "/a  false",
		},
		"backups have ended": {flags: flags{URL: "none"}, responses: responses{2: plain}, want: "none"},
		"from a learner":     {responses: responses{4: plain}, want: "none"},
		"by a learner":       {learner: true, responses: responses{2: plain}, want: "none"},
		"by a future voter":  {learner: true, promoting: true, responses: responses{2: plain}, want: "/a  false"},
		"a learner's own":    {learner: true, flags: flags{URL: "/b"}, want: "/b  true"},
		"one that fails":     {responses: responses{2: policyOf(flags{URL: "/invalid"})}, want: "invalid"},
	} {
		onSite(t, name, func(s *site) {
			s.responses = test.responses
			s.status.Members[0].Learner, s.status.Members[0].Promoting = test.learner, test.promoting
			s.run(test.flags)()
			if s.usedArchive != test.want {
				s.t.Errorf("it uses %q", s.usedArchive)
			}
			p, err := s.load(test.flags, "here")
			if s.check(err); !test.promoting && describe(p.Archive()) != test.want {
				s.t.Errorf("after a restart, it uses %q", describe(p.Archive()))
			}
		})
	}
}

// TestFirstUploadWaits: a voter that has not been heard may ask for encryption.
func TestFirstUploadWaits(t *testing.T) {
	for name, test := range map[string]struct {
		recipients    string
		responses     responses
		atOnce, later bool
	}{
		"alone":         {},
		"a learner":     {responses: responses{4: {}}},
		"a quorum":      {responses: responses{2: {}}, later: true},
		"all voters":    {responses: responses{2: {}, 3: {}}, atOnce: true, later: true},
		"it encrypts":   {recipients: "key", atOnce: true, later: true},
		"it never does": {recipients: "none"},
	} {
		onSite(t, name, func(s *site) {
			s.responses = test.responses
			defer s.run(flags{URL: "/a", Recipients: test.recipients})()
			for _, want := range []bool{test.atOnce, test.later} {
				s.pass(settleTime * 2 / 3)
				isReady := false
				select {
				case <-s.manager.Policy.Archive().Settings.Ready:
					isReady = true
				default:
				}
				if isReady != want {
					s.t.Errorf("it may upload: %t", isReady)
				}
				s.pass(time.Minute)
			}
		})
	}
}

// TestPolicyIsSentAgain: a peer forgets it at a restart, and may have other flags by then.
func TestPolicyIsSentAgain(t *testing.T) {
	onSite(t, "events", func(s *site) {
		s.responses = responses{2: {}, 3: {}}
		defer s.run(flags{})()
		expect := func(after string, do func(), want ...balsa.NodeID) {
			s.t.Helper()
			s.change(do)
			s.pass(time.Minute)
			if slices.Sort(s.calls); !slices.Equal(s.calls, want) {
				s.t.Errorf("after %s, it has called %v", after, s.calls)
			}
			s.change(func() { s.calls = nil })
		}
		expect("its start", func() {}, 2, 3)
		expect("lost connections", func() { s.lost++ }, 2, 3)
		expect("a replacement", func() { s.status.Members[2].Incarnation++ }, 3)
		expect("a disconnection", func() { delete(s.responses, 2) })
		expect("a new policy", func() { s.responses[2] = policyOf(flags{URL: "/a"}) }, 2, 2, 3)
	})
}

func TestAnnouncementOfAPeer(t *testing.T) {
	for name, test := range map[string]struct {
		sent    announcement
		isValid bool
		want    string
	}{
		"a voter":     {announcement{Member: 2, Policy: policyOf(flags{URL: "/a"})}, true, "/a  false"},
		"a stranger":  {announcement{Member: 9, Policy: policyOf(flags{URL: "/a"})}, true, "none"},
		"this member": {announcement{Member: 1, Policy: policyOf(flags{URL: "/a"})}, true, "none"},
		"invalid":     {announcement{Member: 2, Policy: policyOf(flags{URL: "/a", Interval: -1})}, false, "none"},
	} {
		onSite(t, name, func(s *site) {
			defer s.run(flags{})()
			decode := func(request any) error {
				data, _ := json.Marshal(test.sent)
				return request.(*grpcjson.Request).UnmarshalJSON(data)
			}
			_, err := s.manager.PolicyService().Methods[0].Handler(nil, s.t.Context(), decode, nil)
			if s.pass(0); (err == nil) != test.isValid || s.usedArchive != test.want {
				s.t.Errorf("got %v; it uses %q", err, s.usedArchive)
			}
		})
	}
}

func TestTransferForBackups(t *testing.T) {
	own := policyOf(flags{URL: "/a"})
	inherited := own
	inherited.URL.Source = backuppolicy.FromPeer
	for name, test := range map[string]struct {
		flags flags
		edit  func(*site)
		want  []balsa.NodeID
	}{
		"once a minute":         {edit: func(*site) {}, want: []balsa.NodeID{2, 2}},
		"its own archive":       {flags: flags{URL: "/a"}, edit: func(*site) {}},
		"a follower":            {edit: func(s *site) { s.status.Leader = 2 }},
		"the archive works":     {edit: func(s *site) { s.status.Archive.Error = "" }},
		"a conflict":            {edit: func(s *site) { s.status.Archive.Conflict = true }},
		"no voter has the flag": {edit: func(s *site) { s.responses[2], s.responses[4] = inherited, own }},
		"that voter has gone":   {edit: func(s *site) { delete(s.responses, 2) }},
		"that voter has no more": {edit: func(s *site) {
			s.responses[2] = policyOf(flags{URL: "none"}).Outdated()
		}},
	} {
		onSite(t, name, func(s *site) {
			s.responses = responses{2: own, 3: inherited}
			defer s.run(test.flags)()
			s.pass(time.Minute)
			s.change(func() {
				s.status.Archive.Error = "failed"
				s.lost++
				test.edit(s)
			})
			s.pass(time.Minute)
			s.change(func() { s.status.Leader = max(s.status.Leader, 1) })
			if s.pass(transferPause * 3 / 2); !slices.Equal(s.transfers, test.want) {
				s.t.Errorf("it has transferred leadership to %v", s.transfers)
			}
		})
	}
}

// TestRecordAfterARollback: the other release may have run with other flags, so a peer's value is at least as new.
func TestRecordAfterARollback(t *testing.T) {
	for name, want := range map[string]time.Duration{"a restart": 2 * time.Hour, "a rollback": 3 * time.Hour} {
		onSite(t, name, func(s *site) {
			for _, interval := range []time.Duration{time.Hour, 2 * time.Hour} {
				s.run(flags{URL: "/a", Interval: interval})()
			}
			if name == "a rollback" {
				_, err := datadir.NextEpoch(s.disk, "data", 1)
				s.check(err)
			}
			s.responses = responses{2: policyOf(flags{Interval: 3 * time.Hour})}
			s.run(flags{})()
			if got := s.manager.Policy.Archive().Settings.Schedule().FullInterval; got != want {
				s.t.Errorf("the interval is %v", got)
			}
		})
	}
}

// TestRecordIsWrittenOnce: as soon as the disk allows it, and not for a member without backup settings.
func TestRecordIsWrittenOnce(t *testing.T) {
	onSite(t, "a full disk", func(s *site) {
		var isFull atomic.Bool
		var renames atomic.Int64
		s.disk.SetHook(func(op memfs.Op, _ string) error {
			if isFull.Load() {
				return syscall.ENOSPC
			} else if op == memfs.OpRename {
				renames.Add(1)
			}
			return nil
		})
		expect := func(after string, writes bool) {
			s.t.Helper()
			if s.pass(time.Minute); renames.Swap(0) > 0 != writes {
				s.t.Errorf("after %s, it has written: %t", after, !writes)
			}
		}
		stop := s.run(flags{})
		expect("its start", false)
		isFull.Store(true)
		s.change(func() { s.responses[2] = policyOf(flags{URL: "/a"}) })
		expect("a policy", false)
		isFull.Store(false)
		expect("space was freed", true)
		expect("another minute", false)
		stop()
		defer s.run(flags{})()
		expect("a restart", false)
	})
}

// TestStartWithoutTheRecord: a guess could end the backups, or prune what the recorded retention keeps.
func TestStartWithoutTheRecord(t *testing.T) {
	onSite(t, "corrupt", func(s *site) {
		s.check(datadir.BackupPolicyFile.Write(s.disk, "data", []byte("{")))
		for f, want := range map[flags]bool{
			{}: false, {URL: "/a"}: false, {Retention: time.Hour}: false,
			{URL: "/a", Retention: time.Hour}: true, {URL: "none"}: true,
		} {
			if _, err := s.load(f, "here"); (err == nil) != want {
				s.t.Errorf("%+v: got %v", f, err)
			}
		}
	})
	onSite(t, "copied", func(s *site) {
		s.run(flags{URL: "/a"})()
		if _, err := s.load(flags{}, "elsewhere"); err == nil {
			s.t.Error("a copy starts without --backup-url")
		}
	})
	onSite(t, "forced", func(s *site) {
		f := flags{URL: "/a"}
		s.run(f)()
		id := datadir.Identity{ClusterID: 2, Member: 1, Incarnation: 1}
		forced := datadir.Manifest{Identity: id, PreviousIDs: []uint64{1}}
		s.check(forced.Write(s.disk, "data"))
		if p, err := s.load(flags{}, "here"); err != nil || p.Archive() != nil {
			s.t.Errorf("without the flag: %v, and the archive %s", err, describe(p.Archive()))
		}
		s.run(f)()
		if p, err := s.load(flags{}, "here"); err != nil || p.Archive() == nil {
			s.t.Errorf("after a start with the flag, it has no archive: %v", err)
		}
	})
}
