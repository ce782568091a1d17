package condition

import (
	"cmp"
	"strings"

	"github.com/balsa-raft/balsa/internal/base/manual"
	"github.com/balsa-raft/balsa/internal/base/remedy"
	"github.com/balsa-raft/balsa/internal/base/shell"
)

// Hint returns the part of the remedy that does not depend on the other members. It is nil if each error of that kind
// has its own remedy.
func (k Kind) Hint(m Member) remedy.Remedy {
	return remedy.Join(m.hintWhileWaiting(k), m.hintAfterExit(k), m.hintForPeer(k))
}

func (m Member) hintWhileWaiting(k Kind) remedy.Remedy {
	switch k {
	case DiskFull:
		return m.do(remedy.FreeSpace, "Free space on its disk, or grow the disk. The member resumes by itself")
	case Joining:
		return startOthers()
	case Bootstrapping:
		return remedy.Join(
			m.do(remedy.StartMembers, "Start all members of --initial-cluster, "),
			m.do(remedy.FixNetwork, "and check that they reach each other's peer URLs. "),
			m.do(remedy.MountAllVolumes, "If the cluster has run before, mount any volume that is missing. "),
			remedy.Do(remedy.PlanRecovery, `If only a minority still has its data, run "{command}" there. `),
			bootstrapUnsafely("Only if the missing members have no data that you need"))
	case Archived:
		return remedy.Join(
			m.do(remedy.MountAllVolumes, "Mount any volume that is missing, "),
			m.do(remedy.StartMembers, "and start the members that still have their data. "),
			m.do(remedy.FixArchive, "If the archive cannot be read, or is another cluster's, correct that. "),
			remedy.Do(remedy.PlanRecovery, `If only a minority still has its data, run "{command}" there. `),
			m.do(remedy.EnableAutoRestore, "If no member has data, start all with --backup-auto-restore, "),
			m.do(remedy.RestoreBackup, `or run "{command}". `),
			bootstrapUnsafely("To start over without that data, use another --backup-url or, to keep this one"))
	case Migrating:
		return m.do(remedy.RollBack, `If the migration waits for a member whose disk is lost, stop all members, and `+
			`run "{command}" on each: etcd's files have all data`)
	case Namesake:
		return remedy.Join(
			m.do(remedy.RenameServer, "If this server is an additional member, give it its own --name. "),
			m.do(remedy.Wait, "If the other member is rebooting, wait: this server joins once that is back. "),
			m.do(remedy.RemoveMember, "If its host is permanently lost, remove it: this server then joins by itself"))
	case NoWAL:
		return remedy.Join(
			m.do(remedy.MountVolume, "Mount the disk of {dir}/wal: the member then starts by itself. "),
			remedy.Text("If that disk is lost, it needs the others. "), startOthers())
	case NoWALSource:
		return m.hintWithoutWALSource()
	case Replacing, Unlisted:
		return remedy.Join(m.do(remedy.MountVolume, "If its volume is not mounted, stop it and mount that. "),
			startOthers())
	case NoLogin, NoClientCert, NoPeer:
		return remedy.Join(m.do(remedy.MountVolume, "If its volume is not mounted, stop it and mount that. "),
			k.SupplyMissing(m))
	case Recovering:
		return remedy.Join(
			m.do(remedy.StartMembers, "If the old cluster is lost, start the survivor that the plan has chosen. "),
			remedy.Args{Dir: m.Dir, File: "plan.json"}.Do(remedy.AbortRecovery,
				`If the old cluster serves again, stop each survivor, run "{command}" there, and start it. `),
			remedy.Do(remedy.PlanRecovery, `If the chosen survivor is lost too, abort likewise, and run "{command}"`))
	case Restarting:
		return m.do(remedy.Wait, "Wait until it has repaired itself, and check its disk")
	case Restoring:
		return remedy.Join(
			m.do(remedy.StartMembers, "Start all members, "),
			m.do(remedy.MountAllVolumes, "or mount their volumes if those still have data. "),
			m.do(remedy.FixNetwork, "Check that this host reaches them. "),
			m.do(remedy.RestoreBackup, `If one cannot come back, and only the archive has your data, run "{command}"`))
	}
	return nil
}

// SupplyMissing returns the step for a server whose replacement would end in this condition, because of its settings.
func (k Kind) SupplyMissing(m Member) remedy.Remedy {
	switch k {
	case NoLogin:
		return m.do(remedy.FixSettings, "Restart it with the login of a user with the root role in BALSA_USER and "+
			"BALSA_PASSWORD (in package embed, Config.JoinUser and JoinPassword)")
	case NoClientCert:
		return m.do(remedy.FixCertificates, "Restart it with a client certificate that the other members accept in "+
			"--client-cert-file and --client-key-file, and with their CA in --trusted-ca-file")
	case NoPeer:
		return remedy.Do(remedy.UseJoin, "Restart it with --join %s in place of --initial-cluster (with "+
			"--backup-auto-restore, set both)", shell.Quote(m.endpoints()))
	case Unlisted:
		return m.do(remedy.FixSettings, `Restart it with the peer URL that "balsa members" shows in `+
			`--initial-advertise-peer-urls, or correct that URL with "balsa members update"`)
	case Invalid:
		return m.do(remedy.FixSettings, "Correct its cluster settings, and restart it")
	}
	return nil
}

func (m Member) hintAfterExit(k Kind) remedy.Remedy {
	switch k {
	case Removed:
		return m.hintAfterRemoval()
	case Fenced:
		return remedy.Join(
			m.do(remedy.CompleteRecovery, "If that command was interrupted on this host, run it again. "+
				"If the plan lists this member as a voter, apply it here too. "),
			m.do(remedy.AbortRecovery, `If the new cluster has never started, "balsa recover abort" undoes the plan. `),
			remedy.Text("Otherwise join the new cluster:\n"),
			m.rejoin("Move all contents of {dir} aside, and keep them: they may have writes that the new cluster "+
				"lacks."),
			remedy.Text(".\nIf another site has taken over, also set --replica, or this server becomes a voter. "+
				"With --replica and --auto-replace, it moves its files aside by itself"))
	case Lost:
		return m.do(remedy.MountVolume, "If its volume is not mounted, mount it, or point --data-dir at it")
	case Reverted:
		return remedy.Join(
			m.do(remedy.PutBackDirectory, "If you have the current directory, put it back. "),
			m.do(remedy.StartMembers, "If all volumes were restored from snapshots, start all members: they compare "+
				"their logs, and continue from the newest if that is safe"))
	case Superseded:
		return m.do(remedy.PutBackDirectory,
			"The newer directory may be hidden under this one's mount point. If so, put it back")
	case HalfReplaced:
		return m.do(remedy.EnableAutoReplace, "Start this server with --auto-replace, which completes it")
	case Clone:
		return m.hintForClone()
	case BootstrappedTwice:
		return m.do(remedy.MountVolume, "If its volume is not mounted, mount it")
	case Corrupt, Unusable:
		return m.salvage()
	case ForeignFiles:
		return remedy.Join(
			m.do(remedy.MountVolume,
				"If another member's volume is mounted in {dir}, mount this member's own instead. "),
			m.do(remedy.KeepDirectory, "Otherwise keep the files. "), m.salvage())
	case Diverged:
		return remedy.Join(
			m.do(remedy.FixHost, "Test this host's memory and disk ("+manual.URL("docs/operate/divergence.md")+"), "),
			m.do(remedy.KeepDirectory, "and keep its data directory as evidence"))
	case LostWrite:
		return remedy.Join(
			m.do(remedy.KeepDirectory, "Keep the data directory {dir}, and do not replace this member: it may have "+
				"the only copy of these writes. "),
			m.do(remedy.CompareHistories, `Compare the members' histories with "{command}", `),
			m.do(remedy.Salvage, `or export this one with "{command}"`))
	}
	return nil
}

func (m Member) hintForPeer(k Kind) remedy.Remedy {
	switch k {
	case OtherDirectory:
		return remedy.Join(
			m.do(remedy.UseListedDirectory, "Start it with the data directory that it had last. "),
			m.do(remedy.CompareHistories, `If this is that directory, the other members may have been reverted, and `+
				`it may have the only copy of the later writes: compare the members' histories with "{command}"`))
	case SecondCluster:
		return remedy.Join(
			m.do(remedy.KeepDirectory,
				"Keep all data directories: each cluster may have writes that the other lacks. "),
			m.do(remedy.MountAllVolumes, "Check that every member has its volume mounted. "),
			m.do(remedy.RunDoctor, `"{command}" with the endpoints of all members shows what each cluster has`))
	}
	return nil
}

func (m Member) hintWithoutWALSource() remedy.Remedy {
	return remedy.Join(
		m.do(remedy.KeepDirectory, "Do not replace this member: {dir} may have the only copy of your data.\n"),
		remedy.Numbered(
			m.do(remedy.MountAllVolumes,
				"Check that every member has its volume mounted, and this one the disk of {dir}/wal."),
			m.do(remedy.RecoverLastCopy, `If the others lack your data, because they have bootstrapped again or were `+
				`reverted, stop all members, and run "{command}".`),
			m.do(remedy.Rejoin,
				"Only if they have a leader and your data, move {dir} aside, and start this server again")))
}

func (m Member) hintAfterRemoval() remedy.Remedy {
	return remedy.Join(
		m.do(remedy.MountAllVolumes,
			"If nobody has removed it, check that the other members have their volumes mounted: "),
		m.do(remedy.RecoverLastCopy, `if they have bootstrapped again or were reverted, {dir} may have the only `+
			`copy: keep it, and run "{command}".`),
		remedy.Text("\nTo add it back as a new member:\n"),
		m.rejoin("Move all contents of {dir} aside. Deleting member/, as for etcd, is not enough if Balsa's files "+
			"are beside it."))
}

func (m Member) hintForClone() remedy.Remedy {
	newDir := strings.TrimRight(cmp.Or(m.Dir, "DATA-DIR"), "/") + ".new"
	args := remedy.Args{Dir: m.Dir, NewDir: newDir, PeerURL: m.PeerURL}
	return remedy.Join(
		remedy.Text("That member may be running elsewhere, so do not replace or update it.\n"),
		remedy.Text("To make this copy a separate cluster, as for staging:\n"),
		remedy.Numbered(
			args.Show(remedy.SeparateCopy,
				"As the server's user, create a cluster that has a new ID, and never uploads to a backup archive"),
			args.Do(remedy.StartService, "Start this server with its usual configuration and --data-dir {new-dir}, "+
				"but without --join and --initial-cluster."),
			remedy.Do(remedy.JoinAt,
				"Start the other copies with empty data directories, and with this server's client URL in --join.\n")),
		m.do(remedy.Rejoin, "To add it to the original cluster as another member, move {dir} aside, and start this "+
			"server again with its own --name and with --join.\n"),
		m.do(remedy.GiveUpDirectory,
			`If the member itself has moved here, "balsa doctor" on the original cluster says how to replace it`))
}

func bootstrapUnsafely(premise string) remedy.Remedy {
	return remedy.Do(remedy.UnsafeBootstrap, "%s, start a majority of the members once with --unsafe-bootstrap",
		premise)
}

func startOthers() remedy.Remedy {
	return remedy.Join(
		remedy.Do(remedy.StartMembers, "Start the other members, "),
		remedy.Do(remedy.FixNetwork, "and check that this host reaches them"), recoverWithoutQuorum())
}

func (m Member) rejoin(moveAside string) remedy.Remedy {
	return remedy.Numbered(m.do(remedy.Rejoin, moveAside), remedy.Join(
		remedy.Text("Start this server with its usual configuration, and with "), JoinFlags(m.endpoints()),
		remedy.Text(". "+JoinLogin+" (in package embed, Config.JoinUser and JoinPassword)")))
}

func (m Member) salvage() remedy.Remedy {
	args := remedy.Args{Dir: m.Dir}
	return remedy.Join(
		args.Show(remedy.CheckData, "This member cannot repair itself. To list what is corrupt"),
		remedy.Text("\n"+shell.Step("If the directory was copied while its server ran, restore it as a new cluster",
			"balsa snapshot restore "+shell.Path(m.Dir)+" --data-dir NEW-DIR")),
		args.Show(remedy.Salvage, "\nIf this is the last copy, save what is readable"),
		remedy.Do(remedy.RestoreBackup, "\nThe only member of a cluster continues by restoring that file or a backup"))
}
