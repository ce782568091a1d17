package process_test

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/network/peerquery"
	"github.com/balsa-raft/balsa/internal/network/transport"
	"github.com/balsa-raft/balsa/internal/node/process"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/transport/memnet"
)

// What becomes of an empty initial member. One that confirms lets the others count it.
const (
	bootstraps     = "bootstraps"
	waitsConfirmed = "waits, and confirms"
	waitsInDoubt   = "waits, in doubt"
	rejoins        = "rejoins"
	stopsAsLost    = "stops as lost"
	stopsAsRemoved = "stops as removed"
)

// emptyMember is member 1 at a:1. The other initial members are at b:1, c:1 and so on.
type emptyMember struct {
	*testing.T
	network *memnet.Network
	config  balsa.Config
	node    *balsa.Node[int, int]
	// hasOldPeers makes the fakes respond as 0.8.0 does.
	hasOldPeers bool
}

func withEmptyMember(t *testing.T, name string, size int, edit func(*balsa.Config), test func(*emptyMember)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			m := &emptyMember{T: t, network: memnet.New()}
			m.config = configOf(m.network, members[0])
			m.config.Members = nil
			for i := range size {
				m.config.Members = append(m.config.Members,
					balsa.Member{ID: balsa.NodeID(i + 1), Address: fmt.Sprintf("%c:1", 'a'+i)})
			}
			if edit != nil {
				edit(&m.config)
			}
			m.node = open(t, m.config)
			synctest.Wait() // or its first round would see only some of the servers
			test(m)
		})
	})
}

func (m *emptyMember) peer() peerquery.Peer {
	return peerquery.At(m.Context(), transport.Config{Network: m.network.Host("test")}, "a:1")
}

// fake returns the server that a text such as "2 log" describes: its ID, and how it differs from an empty member.
func (m *emptyMember) fake(text string) process.FakePeer {
	p := process.FakePeer{Cluster: m.config.Cluster(), Incarnations: map[raft.NodeID]uint64{}, IsOld: m.hasOldPeers}
	for _, initial := range m.config.Members {
		p.Incarnations[initial.ID] = 0
	}
	words := strings.Fields(text)
	fmt.Sscan(words[0], (*uint64)(&p.ID))
	for _, word := range words[1:] {
		switch word {
		case "log":
			p.Index = 5
		case "newer":
			p.Index = 6
		case "doubts":
			p.Doubts = true
		case "foreign":
			p.Cluster++
		case "unadded":
			p.Cluster = 0
		case "lost":
			p.Incarnations[1] = 77
		case "recorded":
			self, _ := m.peer().Identify()
			p.Incarnations[1] = self.Incarnation
		case "without-1", "without-3":
			delete(p.Incarnations, raft.NodeID(word[len(word)-1]-'0'))
		case "drops-", "drops-+doubt", "drops-#1", "drops-#3":
			p.Edit = process.Drops(strings.TrimPrefix(word, "drops-"))
		case "then-foreign", "then-empty": // another server has taken its address at the last query
			p.Edit = func(form string, a *wire.HelloReply) bool {
				if form == "#3" && word == "then-foreign" {
					a.ClusterID++
				} else if form == "#3" {
					a.At = 0
				}
				return true
			}
		default:
			m.Fatalf("unknown word %q", word)
		}
	}
	return p
}

// start starts the servers of a list such as "2 log, -, 4", at b:1, c:1 and so on.
func (m *emptyMember) start(list string) {
	for i, text := range strings.Split(list, ", ") {
		if text != "-" {
			m.fake(text).Listen(m.T, m.network, string(rune('b'+i)))
		}
	}
}

// dial connects to the member as a server at w:1.
func (m *emptyMember) dial(cluster uint64, from raft.NodeID) { m.dialFor(1, cluster, from) }

func (m *emptyMember) dialFor(to raft.NodeID, cluster uint64, from raft.NodeID) {
	conn, err := m.network.Host("w").DialContext(m.Context(), "tcp", "a:1")
	if err != nil {
		m.Fatal(err)
	}
	defer conn.Close()
	h := wire.Hello{ClusterID: cluster, From: from, To: to, Incarnation: 9, Boot: 9, Address: "w:1"}
	conn.Write(wire.AppendHello(nil, h))
	wire.ReadHelloReply(conn)
}

func (m *emptyMember) expect(after time.Duration, want string) {
	m.Helper()
	time.Sleep(after)
	d, queryErr := m.peer().Describe(lineage.Record{})
	doubts := d.Phase == lineage.PhaseHeld
	got, waiting := bootstraps, m.node.Status().Waiting
	switch err := m.node.Err(); {
	case err != nil && queryErr == nil && !doubts:
		got = "stops, but confirms"
	case errors.Is(err, balsa.ErrDataDirLost):
		got = stopsAsLost
	case errors.Is(err, balsa.ErrRemoved):
		got = stopsAsRemoved
	case err != nil:
		got = err.Error()
	case waiting != "" && doubts:
		got = waitsInDoubt
	case waiting != "":
		got = waitsConfirmed
	case doubts:
		got = rejoins
	}
	if got != want {
		m.Errorf("the member %s, want: it %s (%s)", got, want, waiting)
	}
}

func (m *emptyMember) expectCause(want string) {
	m.Helper()
	if got := m.node.Status().Waiting; !strings.Contains(got, want) {
		m.Errorf("it waits because %q, want %q", got, want)
	}
}

// listened is longer than the time for which an empty member listens for witnesses.
const listened = 3 * time.Second

func TestEvidenceOfPeers(t *testing.T) {
	for list, want := range map[string]string{
		"2, 3":                   bootstraps,
		"2, 3 unadded":           bootstraps,
		"2 log, 3":               bootstraps,
		"2 log, 3 log, 4 log, -": bootstraps,
		"2, -":                   waitsConfirmed,
		"2, 2":                   waitsConfirmed,
		"2, 1":                   waitsConfirmed,
		"2, 9":                   waitsConfirmed,
		"2, 3 doubts":            waitsConfirmed,
		"2, 3 foreign":           waitsConfirmed,
		"2, 3 foreign log":       waitsConfirmed,
		"2, 3 unadded log":       waitsConfirmed,
		"2, 3 drops-+doubt":      waitsConfirmed,
		"2, 3 log drops-#1":      waitsConfirmed,
		"2 log, -":               waitsConfirmed,
		"2 log, 2 log":           waitsConfirmed,
		"2 log, 3 log, 4, -":     waitsConfirmed,
		"2 log recorded, -":      bootstraps,
		"2, 3 log lost":          stopsAsLost,
		"2, 3 log without-1":     stopsAsRemoved,

		"2 newer lost, 3 log recorded":       stopsAsLost,
		"2 log recorded, 3 newer lost":       stopsAsLost,
		"2 log without-1, 3 newer":           bootstraps,
		"2, 3 foreign log lost":              waitsInDoubt,
		"2, 3 foreign log without-1":         waitsConfirmed,
		"2, 3 foreign log recorded":          waitsInDoubt,
		"2 log without-3, -":                 rejoins,
		"2 log without-3 drops-#3, -":        waitsConfirmed,
		"2 log without-3 then-foreign, -":    waitsConfirmed,
		"2 log without-3 then-empty, -":      waitsConfirmed,
		"2, 9 log":                           rejoins,
		"2 log, 3 log, 4 newer without-3, -": bootstraps,
	} {
		for _, isOld := range []bool{false, true} {
			withEmptyMember(t, fmt.Sprint(list, isOld), strings.Count(list, ",")+2, nil, func(m *emptyMember) {
				m.hasOldPeers = isOld
				m.start(list)
				m.expect(listened, want)
			})
		}
	}
}

func TestEvidenceWithAutoReplace(t *testing.T) {
	replaces := func(c *balsa.Config) { c.AutoReplace = true }
	for list, want := range map[string]string{
		"2, 3": bootstraps, "2, -": waitsConfirmed, "2 log lost, -": rejoins, "2, 3 log without-1": stopsAsRemoved,
	} {
		withEmptyMember(t, list, 3, replaces, func(m *emptyMember) {
			m.start(list)
			m.expect(listened, want)
		})
	}
}

// TestEvidenceOfLearners: the last member is one. It must confirm a first start, but its log makes no quorum.
func TestEvidenceOfLearners(t *testing.T) {
	withLearner := func(c *balsa.Config) { c.Members[3].Learner = true }
	for list, want := range map[string]string{
		"2, 3, 4":         bootstraps,
		"2, 3, -":         waitsConfirmed,
		"2 log, 3, -":     bootstraps,
		"2 log, -, 4 log": waitsConfirmed,
	} {
		withEmptyMember(t, list, 4, withLearner, func(m *emptyMember) {
			m.start(list)
			m.expect(listened, want)
		})
	}
	withEmptyMember(t, "it still listens", 4, withLearner, func(m *emptyMember) {
		m.start("2, 3, 4 log")
		m.expect(time.Second, waitsInDoubt)
	})
}

// TestEachRoundHasItsOwnNewest: a peer that has gone must not hide what an older one knows.
func TestEachRoundHasItsOwnNewest(t *testing.T) {
	withEmptyMember(t, "lost", 3, nil, func(m *emptyMember) {
		two := m.fake("2 newer").Listen(m.T, m.network, "b")
		m.expect(time.Second, waitsConfirmed)
		two.Close()
		m.start("-, 3 log lost")
		m.expect(time.Second, stopsAsLost)
	})
}

// TestDoubtsFromTheStart: the first round may take long, and the others must not count the member meanwhile.
func TestDoubtsFromTheStart(t *testing.T) {
	slowly := func(c *balsa.Config) {
		network := memnet.New()
		network.Host("b") // or the dial would fail at once, for an unknown name
		network.BothWays("a", "b", memnet.Link{Down: true})
		c.Network = network.Host("a")
	}
	withEmptyMember(t, "b drops packets", 3, slowly, func(m *emptyMember) {
		own := peerquery.At(m.Context(), transport.Config{Network: m.config.Network}, "a:1")
		if d, err := own.Describe(lineage.Record{}); d.Phase != lineage.PhaseHeld {
			m.Errorf("it confirms: %v", err)
		}
	})
}

// TestConfirmationIsWithdrawn: a report outlasts its member, unless that member has doubts later.
func TestConfirmationIsWithdrawn(t *testing.T) {
	for later, want := range map[string]string{"-, 3": bootstraps, "2 doubts, 3": waitsConfirmed} {
		withEmptyMember(t, later, 3, nil, func(m *emptyMember) {
			two := m.fake("2").Listen(m.T, m.network, "b")
			m.expect(listened, waitsConfirmed)
			m.expectCause("waiting for member 3 at c:1. ")
			two.Close()
			m.start(later)
			m.expect(time.Second, want)
		})
	}
}

// TestMemberListensFirst: only an initial member's log ends that wait early.
func TestMemberListensFirst(t *testing.T) {
	for list, want := range map[string]string{"2, 3": waitsInDoubt, "2 log, 3": bootstraps} {
		withEmptyMember(t, list, 3, nil, func(m *emptyMember) {
			m.start(list)
			if m.expect(time.Second, want); want == waitsInDoubt {
				m.expectCause("listens for members")
			}
		})
	}
}

// TestDialForAnotherMember: a founder may have drawn a new ID after the loss of its disk.
func TestDialForAnotherMember(t *testing.T) {
	withEmptyMember(t, "its former peer", 1, nil, func(m *emptyMember) {
		m.dialFor(5, m.config.Cluster()+1, 9)
		m.fake("9 foreign log without-1").Listen(m.T, m.network, "w")
		m.expect(listened, waitsInDoubt)
		m.expectCause("Config.Join")
	})
	withEmptyMember(t, "an initial member with a stale DNS record", 3, nil, func(m *emptyMember) {
		m.dialFor(3, m.config.Cluster(), 2)
		m.start("2, 3")
		m.expect(listened, bootstraps)
	})
}

// TestWitness: a server has dialed the member. It may have data, until its address responds that it has none.
func TestWitness(t *testing.T) {
	for name, test := range map[string]struct {
		from              raft.NodeID
		isForeign         bool
		list, there, want string
	}{
		"an initial member":  {from: 2, list: "2, 3", want: bootstraps},
		"an added member":    {from: 9, list: "2, 3", want: waitsInDoubt},
		"of a sole member":   {from: 9, want: waitsInDoubt},
		"of another cluster": {from: 2, isForeign: true, list: "2, 3", want: waitsInDoubt},
		"it is empty":        {from: 9, list: "2, 3", there: "9", want: bootstraps},
		"it fails":           {from: 9, list: "2, 3", there: "9 drops-", want: waitsInDoubt},
		"it is empty, in another cluster": {
			from: 9, isForeign: true, list: "2, 3", there: "9 foreign", want: bootstraps,
		},
		"it has added this member again": {from: 9, list: "2, 3", there: "9 log", want: rejoins},
		"it has doubts":                  {from: 9, list: "2, 3", there: "9 doubts", want: waitsInDoubt},
		"it has another cluster's log": {
			from: 9, isForeign: true, list: "2, 3", there: "9 foreign log", want: waitsInDoubt,
		},
		"it knows the lost directory":   {from: 9, list: "2, 3", there: "9 log lost", want: stopsAsLost},
		"it has added the sole member":  {from: 9, there: "9 log", want: rejoins},
		"an initial member has its log": {from: 9, list: "2 log, 3", want: bootstraps},
	} {
		withEmptyMember(t, name, strings.Count(test.list, ",")*2+1, nil, func(m *emptyMember) {
			cluster := m.config.Cluster()
			if test.isForeign {
				cluster++
			}
			m.dial(cluster, test.from)
			if test.list != "" {
				m.start(test.list)
			}
			if test.there != "" {
				m.fake(test.there).Listen(m.T, m.network, "w")
			}
			if m.expect(listened, test.want); test.want == waitsInDoubt {
				m.expectCause("at w:1 has dialed it")
				if strings.Contains(m.node.Status().Waiting, "Config.Join") != strings.Contains(test.there, "foreign") {
					m.Errorf("the advice is %q", m.node.Status().Waiting)
				}
			}
			// With that marker, its next start would take the cluster's log for that of another bootstrap.
			if _, err := datadir.AloneFile.Read(m.config.FS, m.config.Dir); test.want == rejoins && err == nil {
				m.Error("it is still marked as alone")
			}
		})
	}
}

// flakyStore is an empty archive, which cannot be read at first.
type flakyStore struct {
	balsa.ObjectStore
	isReadable atomic.Bool
}

func (s *flakyStore) List(context.Context, string, string) ([]string, error) {
	if !s.isReadable.Load() {
		return nil, fs.ErrPermission
	}
	return nil, nil
}

func (*flakyStore) Get(context.Context, string) ([]byte, error) { return nil, fs.ErrNotExist }

// TestArchiveInDoubt: the others may not see this member's archive, so it must not confirm either.
func TestArchiveInDoubt(t *testing.T) {
	for list, want := range map[string]string{"2, 3": bootstraps, "2, -": waitsConfirmed} {
		store := &flakyStore{}
		withArchive := func(c *balsa.Config) { c.Archive = &balsa.Archive{Store: store} }
		withEmptyMember(t, list, 3, withArchive, func(m *emptyMember) {
			m.start(list)
			m.expect(listened, waitsInDoubt)
			m.expectCause("cannot be read")
			store.isReadable.Store(true)
			m.expect(listened, want)
		})
	}
}

// TestHeldMemberSeeksItsPeers: the cluster has moved to w:1, which discovery returns only after a while.
func TestHeldMemberSeeksItsPeers(t *testing.T) {
	var found atomic.Pointer[[]string]
	var calls atomic.Int64
	found.Store(new([]string))
	seeks := func(c *balsa.Config) {
		c.Seek = func(context.Context) []string { calls.Add(1); return *found.Load() }
	}
	withEmptyMember(t, "later", 3, seeks, func(m *emptyMember) {
		m.fake("2 log lost").Listen(m.T, m.network, "w")
		m.expect(listened, waitsConfirmed)
		if n := calls.Load(); n > 10 {
			m.Errorf("it has called Seek %d times in %v", n, listened)
		}
		found.Store(&[]string{"w:1"})
		m.expect(2*time.Second, stopsAsLost)
	})
}

// TestHeldMemberAsksAtMovedAddresses: the listed address of the member with the log is outdated.
func TestHeldMemberAsksAtMovedAddresses(t *testing.T) {
	moved := func(c *balsa.Config) { c.Addresses = map[balsa.NodeID]string{2: "w:1"} }
	withEmptyMember(t, "moved", 3, moved, func(m *emptyMember) {
		m.fake("2 log lost").Listen(m.T, m.network, "w")
		m.expect(listened, stopsAsLost)
	})
}

// TestAloneUntilAnotherVoter: until then the member may have lost the disk of an earlier bootstrap. After that, a
// server of another bootstrap must not stop it.
func TestAloneUntilAnotherVoter(t *testing.T) {
	withEmptyMember(t, "sole", 1, nil, func(m *emptyMember) {
		expect := func(when string, isAlone bool) {
			m.Helper()
			time.Sleep(listened)
			if _, err := datadir.AloneFile.Read(m.config.FS, m.config.Dir); (err == nil) != isAlone {
				m.Errorf("%s, the marker has the error %v", when, err)
			}
		}
		expect("at first", true)
		config := configOf(m.network, members[1])
		config.Members, config.Listen = nil, members[1].Address
		open(m.T, config)
		added := members[1]
		for _, added.Learner = range []bool{true, false} {
			if err := m.node.AddMember(m.Context(), added); err != nil {
				m.Fatal(err)
			}
			expect(fmt.Sprintf("with %+v", added), added.Learner)
		}
	})
}
