package alarms

import (
	"context"
	"slices"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/network/rtt"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/etcdapi/grpcjson"
	"github.com/balsa-raft/balsa/internal/server/platform"
)

// A voter that is short of disk space raises the alarm only if the other voters are no quorum with space. Otherwise it
// keeps replicating as a learner would, so that it is still there if another voter fails, and suspends itself once its
// disk is full.
//
// A member measures its disk before it asks the others, and responds with its last measurement. So of two members whose
// disks fill at the same time, at least the later one sees that the other is short, and neither suspends itself: that
// takes a quorum with space for all of fullFor.

const spaceService = "balsa.Space"

// peerSpace is a member's response.
type peerSpace struct {
	IsShort    bool  `json:"short,omitzero"`        // its disk has less free space than it needs
	QuotaBytes int64 `json:"quota,string,omitzero"` // zero if it is not known
}

// PeerService tells other members whether this one is short of disk space.
func (s *Quota) PeerService() *grpc.ServiceDesc {
	own := func(context.Context, *struct{}) (*peerSpace, error) {
		disk := s.Disk.Status()
		if !disk.Known { // or a member that has just started would pass for one with space
			disk = s.Disk.Refresh()
		}
		return &peerSpace{IsShort: disk.IsInsufficient(), QuotaBytes: s.Limit()}, nil
	}
	return &grpc.ServiceDesc{ServiceName: spaceService, Methods: []grpc.MethodDesc{
		etcdapi.JSONMethod(spaceService, "Own", own),
	}}
}

func (s *Quota) askPeer(ctx context.Context, id balsa.NodeID) (space peerSpace, _ error) {
	ctx, cancel := context.WithTimeout(ctx, 2*s.ElectionTimeout)
	defer cancel()
	conn, err := s.Peers.Conn(id)
	if err != nil {
		return space, err
	}
	err = grpcjson.Call(ctx, conn, "/"+spaceService+"/Own", struct{}{}, &space)
	if status.Code(err) == codes.Unimplemented { // a member of 0.8.0 raises its alarm whenever it is short
		return peerSpace{IsShort: slices.Contains(s.Store.QuotaAlarms(), uint64(id))}, nil
	}
	return space, err
}

// survey is what the other voters have responded. A voter that is in neither field has not responded.
type survey struct {
	withSpace      []balsa.NodeID
	short          int
	others, quorum int // the number of other voters, and the size of a quorum
}

func (s survey) hasQuorum() bool     { return len(s.withSpace) >= s.quorum }
func (s survey) mayHaveQuorum() bool { return s.others-s.short >= s.quorum }

// surveyVoters asks the other voters, until a quorum has space or all have responded.
func (k *monitor) surveyVoters(ctx context.Context, freeBefore int64) (s survey) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	st, connections := k.Node.Status(), k.Node.Connections()
	type response struct {
		id    balsa.NodeID
		space peerSpace
		err   error
	}
	responses, voters, asked := make(chan response, len(st.Members)), 0, 0
	started, usual := time.Now(), time.Duration(0) // how long a healthy voter may take
	for _, m := range st.Members {
		if !isVoter(st.Members, m.ID) {
			continue
		}
		if voters++; m.ID == st.ID {
			continue
		}
		s.others++
		if slices.ContainsFunc(connections, func(c node.Connection) bool { return c.ID == m.ID && c.Connected }) {
			asked++
			usual = k.Node.RTT(m.ID).Timeout(usual, rtt.Call)
			go func() {
				space, err := k.askPeer(ctx, m.ID)
				responses <- response{m.ID, space, err}
			}()
		}
	}
	tick := time.NewTicker(quotaCheckInterval)
	defer tick.Stop()
	for s.quorum = voters/2 + 1; asked > 0 && !s.hasQuorum(); {
		select {
		case r := <-responses:
			asked--
			if r.err == nil && r.space.IsShort {
				s.short++
			} else if r.err == nil {
				s.withSpace = append(s.withSpace, r.id)
			}
		case <-tick.C: // writes go on while a frozen voter is awaited, and could fill the disk before the alarm
			if time.Since(started) > usual && !k.isNeeded.Load() && usesReserve(freeBefore, k.Disk.Refresh()) {
				return s
			}
		}
	}
	return s
}

// usesReserve reports whether a disk has lost more free space than a wait for other voters may cost.
func usesReserve(freeBefore int64, disk platform.DiskStatus) bool {
	return freeBefore-disk.Free > disk.Reserve()/8
}

// checkPeers decides whether the quorum needs this member's disk, while that lacks space.
func (k *monitor) checkPeers(ctx context.Context) {
	disk := k.Disk.Status()
	k.disk.peers = survey{}
	if !disk.IsAmple() {
		k.disk.peers = k.surveyVoters(ctx, disk.Free)
	}
	isNeeded := false
	if disk.IsAmple() || k.disk.peers.hasQuorum() || k.View.Learner() {
		k.disk.silentSince = time.Time{}
	} else {
		isNeeded = !k.disk.peers.mayHaveQuorum() || !k.mayAwaitPeers(disk.Free)
	}
	k.isNeeded.Store(isNeeded)
	if disk.IsInsufficient() && k.disk.peers.hasQuorum() && !k.disk.loggedSpare {
		k.disk.loggedSpare = true
		k.Logger.Warn(diskSpareText, disk.LogAttrs()...)
	}
	k.disk.loggedSpare = k.disk.loggedSpare && !disk.IsAmple() && !isNeeded
}

// mayAwaitPeers reports whether voters that have not responded still count. Otherwise one late response, or a start of
// the whole cluster, would stop all writes for recoveredFor. The wait must not use up the reserve.
func (k *monitor) mayAwaitPeers(freeBefore int64) bool {
	if k.disk.silentSince.IsZero() {
		k.disk.silentSince, k.disk.freeAtSilence = time.Now(), freeBefore
	}
	disk := k.Disk.Status()
	return time.Since(k.disk.silentSince) < k.Timeout && !disk.IsFull() && !usesReserve(k.disk.freeAtSilence, disk)
}
