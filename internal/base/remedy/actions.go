package remedy

// Action is what a step asks for. Its premise, if it has one, is something that only the operator can know.
// The doctor's JSON and the probes of a waiting member have these strings.
type Action string

// These gather information.
const (
	CheckCertificate Action = "check-certificate"
	CheckChain       Action = "check-chain"
	CheckConfig      Action = "check-config"
	CheckData        Action = "check-data"
	CompareHashes    Action = "compare-hashes"
	ListBackups      Action = "list-backups"
	ListMembers      Action = "list-members"
	Ping             Action = "ping"
	ProbeMTU         Action = "probe-mtu"
	ProbePeerPort    Action = "probe-peer-port"
	ProbeURL         Action = "probe-url"
	ReadKernelLog    Action = "read-kernel-log"
	ReadLog          Action = "read-log"
	ReadRecentLogs   Action = "read-recent-logs"
	RunDoctor        Action = "run-doctor"
	ShowCPULoad      Action = "show-cpu-load"
	ShowDiskLoad     Action = "show-disk-load"
	ShowDisks        Action = "show-disks"
	ShowEtcdService  Action = "show-etcd-service"
	ShowFreeInodes   Action = "show-free-inodes"
	ShowFreeSpace    Action = "show-free-space"
	ShowLogService   Action = "show-log-service"
	ShowQuota        Action = "show-quota"
	ShowService      Action = "show-service"
	ShowStatus       Action = "show-status"
	ShowUsage        Action = "show-usage"
	ShowVersion      Action = "show-version"
	VerifyBackup     Action = "verify-backup"
)

// These repair a member's environment or settings.
const (
	AddRootUser        Action = "add-root-user"
	CompleteUpgrade    Action = "complete-upgrade"
	CreateCertificates Action = "create-certificates"
	EnableAuth         Action = "enable-auth"
	FixArchive         Action = "fix-archive" // the backup archive, or the members' settings for it
	FixCertificates    Action = "fix-certificates"
	FixEndpoints       Action = "fix-endpoints" // or the doctor's other flags
	FixHost            Action = "fix-host"      // its disk, CPU or memory
	FixNetwork         Action = "fix-network"
	FixSettings        Action = "fix-settings"
	FreeSpace          Action = "free-space"
	ListAllMembers     Action = "list-all-members" // in --initial-cluster
	MountAllVolumes    Action = "mount-all-volumes"
	MountVolume        Action = "mount-volume"    // if it is not mounted
	RetrieveObject     Action = "retrieve-object" // from cold storage
	SyncClock          Action = "sync-clock"
	ThrottleClient     Action = "throttle-client"
	UnsetHistory       Action = "unset-history" // remove --backup-history
)

// These operate members and the cluster.
const (
	Compact        Action = "compact"
	DisarmAlarm    Action = "disarm-alarm"
	MoveLeader     Action = "move-leader"
	RestartClients Action = "restart-clients"
	RestartService Action = "restart-service"
	RollBack       Action = "roll-back" // to etcd
	SaveSnapshot   Action = "save-snapshot"
	StartMembers   Action = "start-members" // those that are down
	StartService   Action = "start-service"
	StopCopy       Action = "stop-copy" // if a second cluster uses the archive
	StopEtcd       Action = "stop-etcd"
	StopService    Action = "stop-service"
	Wait           Action = "wait"
)

// These decide what happens to a member and its data directory.
const (
	EmptyDirectory     Action = "empty-directory" // as a step of a replacement
	EnableAutoReplace  Action = "enable-auto-replace"
	GiveUpDirectory    Action = "give-up-directory" // by the doctor's ReplaceMember, if it prints one
	JoinAt             Action = "join-at"           // its command is a flag of the server
	KeepDirectory      Action = "keep-directory"
	PutBackDirectory   Action = "put-back-directory" // if a newer one exists
	Rejoin             Action = "rejoin"             // with an empty directory, if the others have the data
	RemoveMember       Action = "remove-member"      // if it is gone permanently
	RenameServer       Action = "rename-server"      // if it is not the member that it claims to be
	ReplaceMember      Action = "replace-member"
	SeparateCopy       Action = "separate-copy"        // if it is meant to be another cluster
	UseJoin            Action = "use-join"             // if it is meant to join an existing cluster
	UseListedDirectory Action = "use-listed-directory" // the one that the cluster lists for it
)

// These choose which data survives, and may lose writes.
const (
	AbandonRestore     Action = "abandon-restore" // by deleting File in Dir
	ChooseMember       Action = "choose-member"
	ChooseNewHistory   Action = "choose-new-history" // instead of History, or promote that
	AbortRecovery      Action = "abort-recovery"     // if the new cluster has never started
	ChooseCluster      Action = "choose-cluster"     // among those that the endpoints belong to
	CompareHistories   Action = "compare-histories"
	CompleteRecovery   Action = "complete-recovery"    // if it was interrupted
	DisableAutoRestore Action = "disable-auto-restore" // if no data is expected
	EmptyForRestore    Action = "empty-for-restore"    // the server at Address
	EnableAutoRestore  Action = "enable-auto-restore"  // if no member has data
	ForceNewCluster    Action = "force-new-cluster"    // on the member whose writes are to be kept
	NameHistory        Action = "name-history"         // in --backup-history or --history
	PlanRecovery       Action = "plan-recovery"        // if no quorum can return
	PromoteHistory     Action = "promote-history"      // if it has the right data
	RecoverLastCopy    Action = "recover-last-copy"    // if only this member has the data
	RecoverReadable    Action = "recover-readable"     // if no member can repair its store
	RestartArchive     Action = "restart-archive"      // if its backups are permanently lost
	RestoreBackup      Action = "restore-backup"
	RestoreHistory     Action = "restore-history"   // if this cluster lacks data that another history has
	Salvage            Action = "salvage"           // if this is the last copy
	SalvageSuccessor   Action = "salvage-successor" // the last member of a cluster that replaced another
	StartRecovery      Action = "start-recovery"    // as PlanRecovery, from its first command
	UnsafeBootstrap    Action = "unsafe-bootstrap"  // if no data is expected
)

// These say how to run a command again, or on other hosts. Their commands are flags.
const (
	ChooseSurvivor Action = "choose-survivor"
	ClearTarget    Action = "clear-target" // the directory to restore into
	CompareArchive Action = "compare-archive"
	SkipArchive    Action = "skip-archive"   // if it cannot be read
	TakeArchive    Action = "take-archive"   // if its writes matter more than the survivor's
	DeclareDead    Action = "declare-dead"   // if its data is lost permanently
	DropReports    Action = "drop-reports"   // all but one for each member of one cluster
	ForceRecovery  Action = "force-recovery" // if the survivors cannot start
	RestoreOthers  Action = "restore-others"
)
