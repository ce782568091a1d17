package hashicorp

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/hashicorp/raft"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/transport/memnet"
)

// RecoverCluster is disaster recovery after quorum loss: it makes this stopped server the only member of a new cluster.
// The configuration must list this server alone. Add the others afterwards, with empty directories. The log is kept,
// so the FSM is not used. See balsa.ForceNewCluster.
func RecoverCluster(conf *raft.Config, _ raft.FSM, o Options, configuration raft.Configuration) error {
	c, err := o.config(conf)
	if err == nil {
		err = errors.Join(checkAlone("RecoverCluster", conf, o, configuration), o.checkOwner(c, conf.LocalID))
	}
	if err != nil {
		return err
	}
	c.Network = &network{stream: o.Stream}
	// Without the first call, a second recovery of this directory would be ignored.
	if _, err = balsa.ForceNewCluster(context.Background(), c, false); err == nil {
		_, err = balsa.ForceNewCluster(context.Background(), c, true)
	}
	if err != nil {
		return err
	}
	return setAddress(c, newMachine(copyingFSM{io.Discard}, conf, o), memberOf(configuration.Servers[0]))
}

func checkAlone(call string, conf *raft.Config, o Options, configuration raft.Configuration) error {
	if o.InMemory {
		return fmt.Errorf("balsa: %s needs a directory: set Options.Dir instead of InMemory", call)
	}
	if s := configuration.Servers; len(s) != 1 || s[0].ID != conf.LocalID || s[0].Suffrage != raft.Voter {
		return fmt.Errorf("balsa: %s needs a configuration with only the voter %q: start that server alone, then "+
			"add the others with empty directories", call, conf.LocalID)
	}
	return nil
}

// setAddress lists the only member of a stopped cluster at self.Address. That takes a log entry, so it runs the member
// on a private network.
func setAddress(c balsa.Config, m *machine, self balsa.Member) error {
	stored, err := balsa.InspectDataDir(c)
	if err != nil || balsa.CheckAddress(self.Address) != nil || stored.Members[0].Address == self.Address {
		return err
	}
	defer m.dropUpload()
	ctx := context.Background()
	n, err := balsa.Open(ctx, balsa.Config{
		Dir: c.Dir, FS: c.FS, ID: c.ID, Logger: c.Logger, SnapshotLogBytes: never,
		Network: memnet.New().Host("recovery"), Listen: "recovery:1", Advertise: self.Address,
	}, m)
	if err != nil {
		return err
	}
	return errors.Join(n.AddMember(ctx, self), n.Close())
}
