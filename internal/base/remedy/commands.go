package remedy

import (
	"cmp"
	"strconv"
	"strings"

	"github.com/balsa-raft/balsa/internal/base/shell"
)

// Args are the arguments of an action. For a missing one, a command has a placeholder in capitals.
type Args struct {
	Member    string `json:"member,omitzero"` // an ID or a name
	Dir       string `json:"dir,omitzero"`
	NewDir    string `json:"newDir,omitzero"`
	File      string `json:"file,omitzero"`
	Address   string `json:"address,omitzero"`
	PeerURL   string `json:"peerURL,omitzero"`
	Endpoints string `json:"endpoints,omitzero"`
	Archive   string `json:"archive,omitzero"`
	History   string `json:"history,omitzero"`
	Revision  int64  `json:"revision,omitzero"`
	Flags     string `json:"flags,omitzero"` // already quoted for a shell

	// The command is to be run on the hosts of these members, or on those of all.
	Hosts    []string `json:"hosts,omitzero"`
	AllHosts bool     `json:"allHosts,omitzero"`
}

// placeholders returns pairs of a name and its value, which is quoted for a shell.
func (a Args) placeholders() []string {
	return []string{
		"{member}", shell.Quote(cmp.Or(a.Member, "MEMBER")),
		"{dir}", shell.Path(cmp.Or(a.Dir, "DATA-DIR")),
		"{new-dir}", shell.Path(cmp.Or(a.NewDir, "NEW-DIR")),
		"{file}", shell.Path(cmp.Or(a.File, "FILE")),
		"{address}", shell.Quote(cmp.Or(a.Address, "HOST")),
		"{peer-url}", shell.Quote(cmp.Or(a.PeerURL, "PEER-URL")),
		"{endpoints}", shell.Quote(cmp.Or(a.Endpoints, "CLIENT-URL")),
		"{archive}", shell.Quote(cmp.Or(a.Archive, "BACKUP-URL")),
		"{history}", shell.Quote(cmp.Or(a.History, "HISTORY")),
		"{revision}", strconv.FormatInt(a.Revision, 10),
		"{flags}", a.Flags,
	}
}

func (a Args) command(action Action) string {
	line := strings.TrimSpace(strings.NewReplacer(a.placeholders()...).Replace(commands[action]))
	if where := a.where(); where != "" {
		line += " " + shell.Comment(where)
	}
	return line
}

func (a Args) where() string {
	switch n := len(a.Hosts); {
	case a.AllHosts:
		return "on each member's host"
	case n == 1:
		return "on the host of " + a.Hosts[0]
	case n > 1:
		return "on the hosts of " + strings.Join(a.Hosts[:n-1], ", ") + " and " + a.Hosts[n-1]
	}
	return ""
}

var commands = map[Action]string{
	CheckCertificate: "balsa certs CERT-FILE   # shows the expiry of a file",
	CheckChain:       "balsa certs CERT-FILE CA-FILE",
	CheckConfig:      "balsa config check CONFIG-FILE",
	CheckData:        "balsa data check {dir}",
	CompareHashes:    "balsa endpoint hashkv --cluster {flags}",
	ListBackups:      "balsa backup list {archive}",
	ListMembers:      "balsa members {flags}",
	Ping:             "ping -c 10 {address}",
	ProbeMTU:         "ping -c 3 -M do -s 1472 {address}",
	ProbePeerPort:    "nc -vz PEER-HOST PEER-PORT",
	ProbeURL:         "curl -k -m 3 {address}",
	ReadKernelLog:    "journalctl -k -p err",
	ReadLog:          "journalctl --unit=balsa -n 100",
	ReadRecentLogs:   "journalctl --unit=balsa --since=-15min",
	RunDoctor:        "balsa doctor {flags}",
	ShowCPULoad:      "vmstat 1 10",
	ShowDiskLoad:     "iostat -x 1 5",
	ShowDisks:        "df -h",
	ShowEtcdService:  "systemctl status etcd",
	ShowFreeInodes:   "df -i {dir}",
	ShowFreeSpace:    "df -h {dir}",
	ShowLogService:   "systemctl status systemd-journald",
	ShowQuota:        "repquota -a",
	ShowService:      "systemctl status balsa",
	ShowStatus:       "balsa status {flags}",
	ShowUsage:        "balsa top {flags}",
	ShowVersion:      "balsa version",
	VerifyBackup:     "balsa backup verify {archive}",

	AddRootUser:        "balsa user add root {flags}",
	CreateCertificates: "balsa certs init --help",
	EnableAuth:         "balsa auth enable {flags}",
	SyncClock:          "timedatectl set-ntp true",

	Compact:        "balsa compact {revision} {flags}",
	DisarmAlarm:    "balsa alarm disarm {flags}",
	MoveLeader:     "balsa move-leader {member} {flags}",
	RestartService: "systemctl restart balsa",
	RollBack:       "balsa migrate rollback",
	SaveSnapshot:   "balsa snapshot save {file} {flags}",
	StartService:   "systemctl start balsa",
	StopEtcd:       "systemctl stop etcd",
	StopService:    "systemctl stop balsa",

	JoinAt:        "--join {endpoints}",
	RemoveMember:  "balsa members remove {member} {flags}",
	ReplaceMember: "balsa members replace {member} {peer-url} {flags}",
	SeparateCopy:  "balsa snapshot restore {dir} --data-dir {new-dir} --drill --initial-advertise-peer-urls {peer-url}",

	AbortRecovery:    "balsa recover abort {file} {dir}",
	CompareHistories: "balsa recover plan",
	CompleteRecovery: "balsa recover apply {file} {dir}",
	PlanRecovery:     "balsa recover plan",
	PromoteHistory:   "balsa backup promote {archive} {history}",
	RecoverLastCopy:  "balsa recover plan",
	RecoverReadable:  "balsa recover report {dir} report.json",
	RestartArchive:   "balsa backup now {flags}",
	RestoreBackup:    "balsa backup restore",
	Salvage:          "balsa data salvage {dir} FILE",
	SalvageSuccessor: "balsa data salvage {dir} FILE",
	StartRecovery:    "balsa recover report {dir} report.json",

	ChooseSurvivor: "--survivor",
	CompareArchive: "--backup-url",
	DeclareDead:    "--dead {member}",
	ForceRecovery:  "--force",
	RestoreOthers:  "{flags}",
	SkipArchive:    "--backup-url none",
	TakeArchive:    "--from-archive",
}
