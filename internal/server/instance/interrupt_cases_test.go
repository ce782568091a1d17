package instance

import (
	"fmt"
	"strings"

	"github.com/balsa-raft/balsa/internal/server/etcdapi"
)

// interruptCase is how TestInterruptedCalls calls a method. Requests are in protobuf's text format.
type interruptCase struct {
	path         string   // of the JSON route below /v3/; empty if there is none
	small, large string   // large is empty if no request makes a message large
	before       []string // calls that let the request succeed again, as "Method request"; they may fail
	fails        string   // the error of a method that cannot succeed at the test's member
}

// Each member of the test has the keys below /k/, the lease 1, and a leader with a large value in the election "held".
const (
	allKeys   = `key:"/k/" range_end:"/k0"`
	oneKey    = allKeys + ` limit:1`
	leaderKey = `leader:{name:"held" key:"held/1" rev:2 lease:1}`
	addUser   = `UserAdd name:"u" options:{no_password:true}`
)

// largeValue exceeds the flow control window of a stream.
var largeValue = fmt.Sprintf(` value:%q`, strings.Repeat("v", 80<<10))

var interruptCases = map[string]interruptCase{
	"/etcdserverpb.KV/Range":       {path: "kv/range", small: oneKey, large: allKeys},
	"/etcdserverpb.KV/RangeStream": {small: oneKey, large: allKeys},
	"/etcdserverpb.KV/Put":         {path: "kv/put", small: `key:"a"`, large: `key:"held/1" prev_kv:true` + largeValue},
	"/etcdserverpb.KV/DeleteRange": {path: "kv/deleterange", small: `key:"a"`, large: `key:"a" prev_kv:true`,
		before: []string{`Put key:"a"` + largeValue}},
	"/etcdserverpb.KV/Txn": {path: "kv/txn", small: `success:{request_range:{` + oneKey + `}}`,
		large: `success:{request_put:{key:"a"}} success:{request_range:{` + allKeys + `}}`},
	"/etcdserverpb.KV/Compact": {path: "kv/compaction", small: `revision:$REVISION physical:true`,
		before: []string{`Put key:"a"`}},

	"/etcdserverpb.Watch/Watch": {path: "watch", small: `create_request:{key:"a"}`,
		large: `create_request:{start_revision:1 fragment:true prev_kv:true ` + allKeys + `}`},

	"/etcdserverpb.Lease/LeaseGrant": {path: "lease/grant", small: `TTL:9999`},
	"/etcdserverpb.Lease/LeaseRevoke": {path: "lease/revoke", small: `ID:2`,
		before: []string{`LeaseGrant ID:2 TTL:9999`, `Put key:"a" lease:2`}},
	"/etcdserverpb.Lease/LeaseKeepAlive": {path: "lease/keepalive", small: `ID:1`},
	"/etcdserverpb.Lease/LeaseTimeToLive": {path: "lease/timetolive", small: `ID:1`, large: `ID:1 keys:true`,
		before: []string{fmt.Sprintf(`Put lease:1 key:%q`, strings.Repeat("k", 40<<10))}},
	"/etcdserverpb.Lease/LeaseLeases": {path: "lease/leases"},

	// The large Lock and Campaign wait behind the leader.
	"/v3lockpb.Lock/Lock":   {path: "lock/lock", small: `name:"free" lease:1`, large: `name:"held"`},
	"/v3lockpb.Lock/Unlock": {path: "lock/unlock", small: `key:"held/1"`},
	"/v3electionpb.Election/Campaign": {path: "election/campaign", small: `name:"free" lease:1`,
		large: `name:"held"` + largeValue},
	"/v3electionpb.Election/Proclaim": {path: "election/proclaim", small: leaderKey, large: leaderKey + largeValue},
	"/v3electionpb.Election/Leader":   {path: "election/leader", small: `name:"/k"`, large: `name:"held"`},
	"/v3electionpb.Election/Observe":  {path: "election/observe", small: `name:"free"`, large: `name:"held"`},
	"/v3electionpb.Election/Resign":   {path: "election/resign", small: leaderKey},

	"/etcdserverpb.Cluster/MemberList": {path: "cluster/member/list", small: `linearizable:true`},
	"/etcdserverpb.Cluster/MemberAdd": {path: "cluster/member/add", small: `peerURLs:"http://localhost:2380"`,
		fails: "already exists"},
	"/etcdserverpb.Cluster/MemberRemove": {path: "cluster/member/remove", small: `ID:1`, fails: "not found"},
	"/etcdserverpb.Cluster/MemberUpdate": {path: "cluster/member/update",
		small: `ID:$MEMBER peerURLs:"http://localhost:2380"`},
	"/etcdserverpb.Cluster/MemberPromote": {path: "cluster/member/promote", small: `ID:$MEMBER`, fails: "learner"},

	"/etcdserverpb.Maintenance/Status":     {path: "maintenance/status"},
	"/etcdserverpb.Maintenance/MoveLeader": {path: "maintenance/transfer-leadership", small: `targetID:$MEMBER`},
	"/etcdserverpb.Maintenance/Defragment": {path: "maintenance/defragment"},
	"/etcdserverpb.Maintenance/Alarm":      {path: "maintenance/alarm"},
	"/etcdserverpb.Maintenance/Downgrade": {path: "maintenance/downgrade",
		small: fmt.Sprintf("version:%q", etcdapi.DowngradeVersion), fails: "cannot downgrade"},
	"/etcdserverpb.Maintenance/Hash":     {path: "maintenance/hash"},
	"/etcdserverpb.Maintenance/HashKV":   {path: "maintenance/hashkv"},
	"/etcdserverpb.Maintenance/Snapshot": {path: "maintenance/snapshot"}, // always large

	"/etcdserverpb.Auth/AuthStatus":   {path: "auth/status"},
	"/etcdserverpb.Auth/AuthEnable":   {path: "auth/enable"},
	"/etcdserverpb.Auth/AuthDisable":  {path: "auth/disable", before: []string{"AuthEnable"}},
	"/etcdserverpb.Auth/Authenticate": {path: "auth/authenticate", small: `name:"ann" password:"a"`},
	"/etcdserverpb.Auth/UserAdd": {path: "auth/user/add", small: `name:"u" password:"p"`,
		before: []string{`UserDelete name:"u"`}},
	"/etcdserverpb.Auth/UserGet":            {path: "auth/user/get", small: `name:"ann"`},
	"/etcdserverpb.Auth/UserList":           {path: "auth/user/list"},
	"/etcdserverpb.Auth/UserDelete":         {path: "auth/user/delete", small: `name:"u"`, before: []string{addUser}},
	"/etcdserverpb.Auth/UserChangePassword": {path: "auth/user/changepw", small: `name:"ann" password:"p"`},
	"/etcdserverpb.Auth/UserGrantRole":      {path: "auth/user/grant", small: `user:"ann" role:"root"`},
	"/etcdserverpb.Auth/UserRevokeRole": {path: "auth/user/revoke", small: `name:"ann" role:"root"`,
		before: []string{`UserGrantRole user:"ann" role:"root"`}},
	"/etcdserverpb.Auth/RoleAdd":  {path: "auth/role/add", small: `name:"r"`, before: []string{`RoleDelete role:"r"`}},
	"/etcdserverpb.Auth/RoleGet":  {path: "auth/role/get", small: `role:"reader"`},
	"/etcdserverpb.Auth/RoleList": {path: "auth/role/list"},
	"/etcdserverpb.Auth/RoleDelete": {path: "auth/role/delete", small: `role:"r"`,
		before: []string{`RoleAdd name:"r"`}},
	"/etcdserverpb.Auth/RoleGrantPermission": {path: "auth/role/grant", small: `name:"reader" perm:{key:"z"}`},
	"/etcdserverpb.Auth/RoleRevokePermission": {path: "auth/role/revoke", small: `role:"reader" key:"z"`,
		before: []string{`RoleGrantPermission name:"reader" perm:{key:"z"}`}},

	"/balsa.usage.Usage/Space":     {path: "balsa/space"},
	"/balsa.usage.Usage/Requests":  {path: "balsa/requests"},
	"/balsa.usage.Usage/Members":   {path: "balsa/members"},
	"/balsa.usage.Recorder/Record": {},

	"/balsa.Diagnosis/Diagnose": {path: "balsa/diagnosis"},
	"/balsa.Diagnosis/Survey":   {},
	"/balsa.Diagnosis/Quorum":   {fails: "has a leader"},
	"/balsa.Diagnosis/Outage":   {path: "balsa/outage"},
	"/balsa.Diagnosis/Debug":    {},
	"/balsa.History/Get":        {path: "balsa/history"},
	"/balsa.Revisions/Times":    {},
	"/balsa.Backup/Now":         {fails: "backups are disabled"},

	"/grpc.health.v1.Health/Check": {},
	"/grpc.health.v1.Health/List":  {},
	"/grpc.health.v1.Health/Watch": {},
}
