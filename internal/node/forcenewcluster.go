package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/storage/cancelfs"
	"github.com/balsa-raft/balsa/vfs"
)

func ForceNewCluster(ctx context.Context, config Config, asked bool) (done bool, err error) {
	dir := config.Dir
	defaults := config.withDefaults()
	fsys, log := defaults.FS, defaults.Logger
	if !asked {
		if err := host.ForgetNewCluster(fsys, dir); !errors.Is(err, fs.ErrNotExist) {
			return false, err
		}
		return false, nil
	}
	id, err := host.ReadIdentity(fsys, dir)
	if err != nil {
		return false, noDataDir(dir, err)
	}
	if config.ID != 0 && config.ID != id.Member {
		return false, fmt.Errorf("balsa: %s belongs to member %x, not to %x", dir, uint64(id.Member), uint64(config.ID))
	}
	files := cancelfs.New(ctx, fsys)
	done, err = host.ForceNewCluster(files, dir, newRand().Uint64()|1, func(data host.DataDir) error {
		if err := files.Detach(); err != nil { // once the directory is modified, the call must not be canceled
			return err
		}
		f, err := config.dirInfo(data)
		for _, g := range data.Groups {
			err = cmp.Or(err, g.Incomplete())
		}
		if err != nil {
			return err
		}
		responses := f.askOthers(ctx, config)
		hasLeft := f.hasMemberOfOtherCluster(responses)
		//mutant:false forgotten-flag-forks-a-forced-cluster
		if hasLeft {
			if err := f.recordDoubt(fsys); err != nil {
				return err
			}
		}
		if data.WasForced && (hasLeft || f.hasRunningPartner(responses)) {
			return errPartnerRuns
		}
		for _, line := range f.lines() {
			log.Warn(line)
		}
		return cmp.Or(f.checkQuorumLost(responses), ctx.Err())
	})
	if err == nil && !done {
		err = ctx.Err() // a repeated request is ignored after any error
	}
	if err == nil {
		id, err = host.ReadIdentity(fsys, dir)
	}
	switch {
	case err != nil:
		return false, err
	case done:
		log.Warn("forced a new cluster with this member as its only member",
			"cluster-id", fmt.Sprintf("%x", id.ClusterID))
	default:
		log.Warn("ignored the request to force a new cluster, because the last start had it too; remove the option: " +
			"it works again after one start without it, or if the other of two servers is down")
	}
	return done, nil
}

// askOthers returns the responses of the other members that respond, by their IDs.
func (f DataDirInfo) askOthers(ctx context.Context, config Config) map[NodeID]MemberLookup {
	var mu sync.Mutex
	var asked sync.WaitGroup
	responses := map[NodeID]MemberLookup{}
	for _, m := range f.Members {
		if m.ID == f.Member {
			continue
		}
		asked.Go(func() {
			if response, err := config.FindMemberByAddress(ctx, m.Address, m.Address); err == nil {
				mu.Lock()
				defer mu.Unlock()
				responses[m.ID] = response
			}
		})
	}
	asked.Wait()
	return responses
}

// hasMemberOfOtherCluster reports whether a member has data of another cluster. It may have been forced or recovered,
// and may have acknowledged writes since.
func (f DataDirInfo) hasMemberOfOtherCluster(responses map[NodeID]MemberLookup) bool {
	return slices.ContainsFunc(f.Members, func(m Member) bool {
		return responses[m.ID].Version != 0 && responses[m.ID].Cluster != f.Cluster
	})
}

// recordDoubt keeps a leftover flag from acting once such a member is down, and a force from keeping the leases.
func (f DataDirInfo) recordDoubt(fsys vfs.FS) error {
	dir, err := datadir.Find(fsys, f.Dir)
	if err != nil {
		return err
	}
	state, err := datadir.Inspect(fsys, dir)
	if err := cmp.Or(err, state.RecordErr); err != nil {
		return err
	}
	return datadir.Forced{From: cmp.Or(state.Force.From, f.Cluster)}.Write(fsys, dir)
}

var errPartnerRuns = errors.New("balsa: the other member is running")

// hasRunningPartner reports whether the other voter responds or, for a sole voter, any other member.
func (f DataDirInfo) hasRunningPartner(responses map[NodeID]MemberLookup) bool {
	for _, m := range f.Members {
		if m.ID != f.Member && !m.Learner && !m.Promoting {
			_, responds := responses[m.ID]
			return responds
		}
	}
	return len(responses) > 0
}

// checkQuorumLost returns an error if a quorum of the voters is running with its data. These voters can elect a leader,
// so forcing a new cluster would cause a split brain.
func (f DataDirInfo) checkQuorumLost(responses map[NodeID]MemberLookup) error {
	running := map[NodeID]bool{}
	for id, response := range responses {
		running[id] = response.Cluster == f.Cluster && response.Version != 0 // zero: its log is empty
	}
	err := f.checkQuorum(running, "")
	for _, id := range slices.Sorted(maps.Keys(f.Groups)) {
		if err == nil {
			err = f.Groups[id].checkQuorum(running, fmt.Sprintf(" of group %d", id))
		}
	}
	return err
}

// checkQuorum returns an error if this member and others that are running are a majority of the voters.
func (f DataDirInfo) checkQuorum(running map[NodeID]bool, groupSuffix string) error {
	var reachable []string
	voters, selfVotes := 0, 0
	for _, m := range f.Members {
		switch {
		case m.Learner:
			continue
		case m.ID == f.Member:
			selfVotes++
		case running[m.ID]:
			reachable = append(reachable, fmt.Sprintf("%x (%s)", uint64(m.ID), m.Address))
		}
		voters++
	}
	if len(reachable) == 0 || selfVotes+len(reachable) <= voters/2 { // forcing a single-member cluster loses nothing
		return nil
	}
	slices.Sort(reachable)
	return fmt.Errorf("balsa: cannot force a new cluster in %s: members %s respond, and with this one they are a "+
		"quorum%s: start this member normally, or stop them first",
		f.Dir, strings.Join(reachable, ", "), groupSuffix)
}
