package e2e

import (
	"archive/tar"
	"compress/gzip"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/diagnosis"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
)

// doctorClient runs "balsa doctor" against servers.
type doctorClient struct {
	t     *testing.T
	flags []string
	// unrelated are checks that a busy host can trigger. They are skipped, unless a test expects them.
	unrelated []string
}

func newDoctor(t *testing.T, all ...*process) *doctorClient {
	var endpoints []string
	for _, p := range all {
		endpoints = append(endpoints, p.Client)
	}
	flags := append([]string{"--endpoints", strings.Join(endpoints, ",")}, securityOf(t).loginFlags()...)
	return &doctorClient{t, flags, []string{"slow-disk", "slow-network", "process-pauses", "frequent-elections"}}
}

func (p *doctorClient) await(what string, done func(diagnosis.Diagnosis) bool) (d diagnosis.Diagnosis) {
	p.t.Helper()
	var got outcome
	defer func() {
		if p.t.Failed() {
			p.t.Logf("%+v", got)
		}
	}()
	// A login at a member without a quorum waits for the whole timeout.
	args := append([]string{"doctor", "-w", "json", "--command-timeout", "5s"}, p.flags...)
	if len(p.unrelated) > 0 {
		args = append(args, "--ignore", strings.Join(p.unrelated, ","))
	}
	await(p.t, what, func() bool {
		got, d = try(p.t, "", args...), diagnosis.Diagnosis{}
		if json.Unmarshal([]byte(got.out), &d) == nil && done(d) {
			return true
		}
		time.Sleep(200 * time.Millisecond) // a survey is cached for longer
		return false
	})
	if d.Healthy != (got.code == cli.ExitOK) {
		p.t.Errorf("healthy is %v, and the exit code %d", d.Healthy, got.code)
	}
	return d
}

// first waits until the first finding is of a check, has a text, and names exactly the members, if any are given.
func (p *doctorClient) first(check, text string, members ...string) diagnosis.Finding {
	p.t.Helper()
	p.unrelated = slices.DeleteFunc(p.unrelated, func(name string) bool { return name == check })
	f := p.await(check+": "+text, func(d diagnosis.Diagnosis) bool {
		return len(d.Findings) > 0 && d.Findings[0].Check == check && strings.Contains(d.Findings[0].Problem, text) &&
			(members == nil || slices.Equal(d.Findings[0].Members, members))
	}).Findings[0]
	if len(f.Evidence) == 0 || f.Advice == "" || len(f.Commands) == 0 {
		p.t.Errorf("incomplete: %+v", f)
	}
	p.t.Logf("%+v", f)
	return f
}

// evidence waits until the first finding is of a check, and its evidence, one item per line, matches a pattern. The
// evidence can be complete later than the finding, because members notice a fault one after the other.
func (p *doctorClient) evidence(check, pattern string) {
	p.t.Helper()
	p.await(check+": "+pattern, func(d diagnosis.Diagnosis) bool {
		return len(d.Findings) > 0 && d.Findings[0].Check == check &&
			regexp.MustCompile(pattern).MatchString(strings.Join(d.Findings[0].Evidence, "\n"))
	})
}

// has waits until any finding is of a check, and has a text.
func (p *doctorClient) has(check, text string) {
	p.t.Helper()
	p.await(check+": "+text, func(d diagnosis.Diagnosis) bool {
		return slices.ContainsFunc(d.Findings, func(f diagnosis.Finding) bool {
			return f.Check == check && strings.Contains(f.Problem, text)
		})
	})
}

// replacement waits until the doctor advises to replace a member, and returns that command.
func (p *doctorClient) replacement() (command string) {
	p.t.Helper()
	line := regexp.MustCompile(`(?m)^  balsa members replace .*$`)
	p.await("a replacement", func(d diagnosis.Diagnosis) bool {
		return slices.ContainsFunc(d.Findings, func(f diagnosis.Finding) bool {
			command = strings.TrimSpace(line.FindString(f.Advice))
			return command != ""
		})
	})
	return command
}

// run retries a command until it succeeds.
func (p *doctorClient) run(command string) {
	runPrinted(p.t, "balsa "+securityOf(p.t).urls(command)[0]+" "+strings.Join(p.flags, " "))
}

func (p *doctorClient) awaitHealthy() {
	p.t.Helper()
	p.await("no finding", func(d diagnosis.Diagnosis) bool { return d.Healthy && len(d.Findings) == 0 })
}

func (c *testCluster) doctor(t *testing.T) *doctorClient { return newDoctor(t, c.processes...) }

// TestDoctorMembers: the command, the status and the console's call agree while members stop and return.
func TestDoctorMembers(t *testing.T) {
	long.Test(t)
	plainAndSecure(t, testDoctorMembers)
}

func testDoctorMembers(t *testing.T) {
	c := startCluster(t, "--cluster-name", "production")
	doctor, m := c.doctor(t), c.processes
	doctor.awaitHealthy()

	m[2].Kill()
	f := doctor.first("member-down", "m2 is unreachable: connection refused. One more failure", "m2")
	doctor.evidence("member-down", "^.*"+m[2].Client+".*last contact at.*no contact for at least")
	s := securityOf(t)
	browser := http.Client{Transport: &http.Transport{TLSClientConfig: s.clientTLS()}}
	post := func(path, token, body string, result any) {
		request, err := http.NewRequest("POST", s.urls("http://" + m[0].Client)[0]+path, strings.NewReader(body))
		noError(t, err)
		request.Header.Set("Authorization", token)
		response, err := browser.Do(request)
		noError(t, err)
		defer response.Body.Close()
		noError(t, json.NewDecoder(response.Body).Decode(result))
	}
	await(t, "the console's diagnosis", func() bool {
		var login struct{ Token string } // empty while authentication is off
		post("/v3/auth/authenticate", "", `{"name": "root", "password": "`+rootPassword+`"}`, &login)
		var d diagnosis.Diagnosis
		post("/v3/balsa/diagnosis", login.Token, "", &d)
		return d.Cluster.Name == "production" && len(d.Findings) > 0 && d.Findings[0].Problem == f.Problem &&
			!d.Members[2].DownSince.IsZero()
	})
	m[1].Kill()
	doctor.first("no-quorum", "There is no quorum: it needs 2 of the 3 voters, and 1 responds", "m1", "m2")
	m[0].Kill()
	doctor.first("endpoint", "No endpoint responds")
	if got := try(t, "", append([]string{"doctor"}, doctor.flags...)...); got.code != cli.ExitConnect {
		t.Errorf("%+v", got)
	}

	m[0].start(t) // alone, it cannot list the members, but knows whom it waits for
	newDoctor(t, m[0]).first("no-quorum", "One of m1 and m2 must return", "m1", "m2")
	m[1].start(t)
	m[2].restart(t, "--max-txn-ops", "7")
	doctor.first("mixed-settings", "--max-txn-ops", "m2")
	m[2].restart(t, "--advertise-client-urls", "http://"+deadAddress(t))
	newDoctor(t, m[0]).first("endpoint", "m2 is running, but", "m2")
	m[2].restart(t)
	doctor.awaitHealthy()

	doctor.run("members add m3 --learner --peer-urls http://" + deadAddress(t))
	runPrinted(t, doctor.first("membership-change", "has not started").Commands[0])
	doctor.awaitHealthy()
}

// TestDoctorUnderLoad: a cluster with default settings has no finding while one client loads it.
func TestDoctorUnderLoad(t *testing.T) {
	long.Test(t)
	c := startCluster(t)
	l := startLoad(c, 16)
	defer l.wait.Wait()
	defer l.stop()
	doctor := c.doctor(t)
	doctor.unrelated = []string{"process-pauses"}                  // they would be reported for a minute
	for began := time.Now(); time.Since(began) < 12*time.Second; { // until every window is full
		l.awaitMore(t, 5000)
		doctor.awaitHealthy()
	}
}

// TestDoctorSplit: servers were restored without --name and --initial-cluster.
func TestDoctorSplit(t *testing.T) {
	long.Test(t)
	plainAndSecure(t, testDoctorSplit)
}

func testDoctorSplit(t *testing.T) {
	n := newTestCluster(t)
	original, file := n.bootstrap(), filepath.Join(n.servers.Dir, "backup.db")
	original.at(t, "snapshot", "save", file)
	for range 2 {
		p := n.make()
		got := try(t, "", "snapshot", "restore", file, "--data-dir", p.Dir)
		if got.code != cli.ExitOK {
			t.Fatalf("%+v", got)
		}
		p.Args = append(p.Args, "--initial-advertise-peer-urls", p.Peer, "--initial-cluster",
			p.Name+"="+p.Peer+",other="+original.Peer)
		n.start(p)
		p.awaitReady(t)
	}
	m := n.processes
	newDoctor(t, m...).first("split-cluster", "3 different clusters")
	split := newDoctor(t, m[1], m[2])
	f := split.first("split-cluster", "2 different clusters", "m1", "m2")
	for _, format := range []string{"text", "table", "json"} {
		got := try(t, "", append([]string{"status", "-w", format}, split.flags...)...)
		if got.code != cli.ExitFailure || !strings.Contains(got.out, m[1].Client) ||
			!strings.Contains(got.out, m[2].Client) {
			t.Errorf("%+v", got)
		}
	}
	alias := serverAt(strings.Replace(m[1].Client, "127.0.0.1", "localhost", 1))
	newDoctor(t, m[1], alias).awaitHealthy()

	for _, command := range f.Commands { // they save a backup of each cluster
		runPrinted(t, "cd "+t.TempDir()+" && "+command)
	}
	m[2].rejoin(t, m[1])
	split.awaitHealthy()
}

// TestDoctorStrayMember: a member that its cluster still lists was bootstrapped alone.
func TestDoctorStrayMember(t *testing.T) {
	long.Test(t)
	plainAndSecure(t, testDoctorStrayMember)
}

func testDoctorStrayMember(t *testing.T) {
	c := startCluster(t)
	m := c.processes[2]
	peer := m.Peer
	c.doctor(t).awaitHealthy()
	m.Kill()
	noError(t, os.RemoveAll(m.Dir))
	m.restart(t, "--initial-cluster", "m2="+peer, "--unsafe-bootstrap")
	c.doctor(t).first("split-cluster", "2 different clusters")
	m.Kill()
	runPrinted(t, newDoctor(t, c.processes[:2]...).replacement())
	m.rejoin(t, c.processes[0])
	c.doctor(t).awaitHealthy()
}

// rejoin moves the data directory aside, and starts the server with --join instead of --initial-cluster.
func (p *process) rejoin(t *testing.T, at *process) {
	p.Kill()
	dir := p.Dir
	noError(t, os.Rename(dir, dir+".aside"))
	p.Args = append(p.Args[:slices.Index(p.Args, "--initial-cluster")], "--join", "http://"+at.Client)
	if securityOf(t) != nil {
		p.Env = []string{"BALSA_USER=root", "BALSA_PASSWORD=" + rootPassword}
	}
	p.start(t)
}

// TestDoctorEmptyMajority: two members have lost their disks and formed a second cluster, which the survivor cannot
// reach.
func TestDoctorEmptyMajority(t *testing.T) {
	long.Test(t)
	plainAndSecure(t, testDoctorEmptyMajority)
}

func testDoctorEmptyMajority(t *testing.T) {
	dir := t.TempDir()
	c, links := startLinked(t, dir)
	m := c.processes
	m[0].at(t, "put", "k", "precious")
	c.doctor(t).awaitHealthy()
	for _, p := range m {
		p.Kill()
	}
	for _, p := range m[1:] {
		noError(t, os.RemoveAll(filepath.Join(dir, p.Name)))
	}
	m[1].start(t)
	m[2].start(t)
	c.doctor(t).has("data-directory", "waits for the other initial members")
	for _, p := range m[1:] {
		p.Kill()
		p.Args = append(p.Args, "--unsafe-bootstrap")
		p.start(t)
	}
	m[1].awaitReady(t)
	m[2].awaitReady(t)
	for _, l := range links {
		l.cut(true)
	}
	m[0].start(t)
	if f := c.doctor(t).first("split-cluster", "2 separate histories"); strings.HasSuffix(f.Evidence[0], "0 keys") {
		t.Errorf("the only copy of the data looks empty: %q", f.Evidence)
	}
	empty := "0 keys"
	if securityOf(t) != nil {
		empty = "a login needs a quorum and an intact store"
	}
	c.doctor(t).evidence("split-cluster", "^.*\n.*"+empty+"$")
}

// TestDoctorSpace: the forecast, the missing compaction and the alarm, each cured by the command in its finding.
func TestDoctorSpace(t *testing.T) {
	long.Test(t)
	plainAndSecure(t, testDoctorSpace)
}

func testDoctorSpace(t *testing.T) {
	n := newTestCluster(t)
	p := n.make("--quota-backend-bytes", "20000000")
	p.Args = append(p.Args, "--initial-advertise-peer-urls", p.Peer)
	n.start(p)
	p.awaitReady(t)
	doctor := newDoctor(t, p)
	put := func(bytes int) error {
		_, err := pb.NewKVClient(n.conn(0)).Put(t.Context(),
			&pb.PutRequest{Key: []byte("k"), Value: make([]byte, bytes)})
		return err
	}
	for range 7 {
		noError(t, put(1<<20))
	}
	runPrinted(t, doctor.first("no-compaction", "not compacted").Commands[0])
	doctor.awaitHealthy()

	stop := repeat(t, 1, func(context.Context) {
		put(40_000)
		time.Sleep(100 * time.Millisecond)
	})
	doctor.first("space", "will reach its quota in about")
	stop()
	await(t, "the quota", func() bool { return put(1<<20) != nil })
	runPrinted(t, doctor.first("space", "NOSPACE", p.Name).Commands[0])
	doctor.awaitHealthy()
}

// repeat calls do in loops until the returned function is called, or the test ends.
func repeat(t *testing.T, loops int, do func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	for range loops {
		running.Go(func() {
			for ctx.Err() == nil {
				do(ctx)
			}
		})
	}
	stop = func() { cancel(); running.Wait() }
	t.Cleanup(stop)
	return stop
}

// TestDoctorCorruptAlarm follows the advice for a member with the CORRUPT alarm.
func TestDoctorCorruptAlarm(t *testing.T) {
	long.Test(t)
	plainAndSecure(t, testDoctorCorruptAlarm)
}

func testDoctorCorruptAlarm(t *testing.T) {
	c := startCluster(t)
	doctor, m := c.doctor(t), c.processes[2]
	id := doctor.await("the members", func(d diagnosis.Diagnosis) bool { return d.Healthy }).Members[2].ID
	await(t, "the alarm", func() bool {
		_, err := pb.NewMaintenanceClient(c.conn(0)).Alarm(t.Context(), &pb.AlarmRequest{
			Action: pb.AlarmRequest_ACTIVATE, MemberID: uint64(id), Alarm: pb.AlarmType_CORRUPT,
		})
		return err == nil
	})
	f := doctor.first("corruption", "CORRUPT alarm", "m2")
	m.Kill()
	runPrinted(t, f.Commands[0])
	m.rejoin(t, c.processes[0])
	runPrinted(t, f.Commands[1])
	doctor.awaitHealthy()
}

func TestDoctorBackup(t *testing.T) {
	long.Test(t)
	plainAndSecure(t, testDoctorBackup)
}

func testDoctorBackup(t *testing.T) {
	archive := filepath.Join(t.TempDir(), "archive")
	c := startCluster(t, "--backup-url", "file://"+archive)
	doctor, m := c.doctor(t), c.processes[2]
	repeat(t, 1, func(ctx context.Context) {
		pb.NewKVClient(c.conn(0)).Put(ctx, &pb.PutRequest{Key: []byte("k")})
		time.Sleep(100 * time.Millisecond)
	})
	await(t, "a backup", func() bool { return try(t, "", "backup", "list", "file://"+archive).code == cli.ExitOK })
	doctor.awaitHealthy()
	await(t, "the archive to fail", func() bool { // an upload may create the directory again
		os.RemoveAll(archive)
		return os.WriteFile(archive, nil, 0o600) == nil
	})
	doctor.first("backup", "The backup archive is failing")
	noError(t, os.Remove(archive))
	await(t, "a new first backup", func() bool {
		return try(t, "", "backup", "now", "--endpoints", m.Client).code == cli.ExitOK
	})
	doctor.awaitHealthy()
	m.Args = m.Args[:len(m.Args)-2]
	m.restart(t, "--backup-url", "none")
	doctor.first("backup", "m2 has no backup archive", "m2")
	m.restart(t) // it inherits the archive
	doctor.awaitHealthy()
}

// TestDoctorHeavyClient has a heavy and a light client at different addresses.
func TestDoctorHeavyClient(t *testing.T) {
	long.Test(t)
	plainAndSecure(t, testDoctorHeavyClient)
}

func testDoctorHeavyClient(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.2:0")
	if err != nil {
		t.Skipf("no second loopback address: %v", err)
	}
	l.Close()
	n := newTestCluster(t)
	p := n.bootstrap()
	from := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 2)}}
	heavy, err := grpc.NewClient("passthrough:///"+p.Client,
		grpc.WithTransportCredentials(securityOf(t).credentials()),
		grpc.WithContextDialer(func(ctx context.Context, to string) (net.Conn, error) {
			return from.DialContext(ctx, "tcp", to)
		}))
	noError(t, err)
	defer heavy.Close()
	get := func(ctx context.Context, conn *grpc.ClientConn, pause time.Duration) {
		pb.NewKVClient(conn).Range(ctx, &pb.RangeRequest{Key: []byte("k"), Serializable: true})
		time.Sleep(pause)
	}
	repeat(t, 1, func(ctx context.Context) { get(ctx, n.conn(0), 100*time.Millisecond) })
	stop := repeat(t, 32, func(ctx context.Context) { get(ctx, heavy, 5*time.Millisecond) })
	doctor := newDoctor(t, p)
	doctor.first("heavy-client", "127.0.0.2 sends 9")
	p.restart(t, "--max-client-request-rate", "100")
	if f := doctor.first("heavy-client", "127.0.0.2 exceeds its limits"); f.Severity != diagnosis.Notice {
		t.Errorf("%+v", f)
	}
	stop()
	doctor.awaitHealthy()
}

// TestDoctorWithAuth: the bundle has no secrets, and a lost quorum is explained although nobody can log in.
func TestDoctorWithAuth(t *testing.T) {
	long.Test(t)
	t.Parallel()
	const secret = "s3cr3t"
	c := startCluster(t, "--warning-unary-request-duration", "1ns", "--initial-cluster-token", secret)
	doctor, m := c.doctor(t), c.processes
	doctor.run("put " + secret + "-key " + secret + "-value")
	doctor.run("user add root:" + secret)
	doctor.run("auth enable")
	await(t, "an anonymous doctor to be rejected", func() bool {
		got := try(t, "", append([]string{"doctor"}, doctor.flags...)...)
		return got.code == cli.ExitFailure && strings.Contains(got.err, "log in with --user")
	})
	doctor.flags = append(doctor.flags, "--user", "root:"+secret)
	doctor.awaitHealthy()

	m[2].Kill()
	doctor.first("member-down", "m2")
	file := filepath.Join(t.TempDir(), "bundle.tar.gz")
	got := try(t, "", append([]string{"doctor", "--bundle", file}, doctor.flags...)...)
	all := readBundle(t, file)
	for _, want := range []string{"diagnosis.txt", "survey.json", "history.json", "Not included: m2", "slow request",
		"etcd_server_has_leader", "goroutine profile"} {
		if !strings.Contains(all, want) {
			t.Errorf("the bundle lacks %q: %+v", want, got)
		}
	}
	if log := m[0].Log.String(); strings.Contains(log, `"method":"Survey"`) {
		t.Errorf("the diagnosis is logged as a slow request:\n%s", log)
	}
	if i := strings.Index(all+got.out+got.err, secret); i >= 0 {
		t.Errorf("a secret: %.300s", (all + got.out + got.err)[max(0, i-200):])
	}

	m[1].Kill()
	doctor.first("no-quorum", "One of m1 and m2 must return", "m1", "m2")
	if got := try(t, "", append([]string{"status"}, doctor.flags...)...); got.code != cli.ExitFailure ||
		!strings.Contains(got.err, "no quorum") || !strings.Contains(got.err, `run "balsa doctor"`) {
		t.Errorf("status without a quorum: %+v", got)
	}
	doctor.flags[1] = m[0].Client + "," + deadAddress(t) // a mistyped endpoint is no evidence that a member is down
	doctor.first("no-quorum", "There is no quorum for m0")
}

// TestStatusOfRestartedMemberWithoutLeader: m0 has lost its store and applied nothing, so it serves no member
// list.
func TestStatusOfRestartedMemberWithoutLeader(t *testing.T) {
	long.Test(t)
	t.Parallel()
	c := startCluster(t)
	m0 := c.processes[0]
	status := func(want string, flags ...string) {
		t.Helper()
		for _, p := range c.processes {
			p.Kill()
		}
		noError(t, os.RemoveAll(filepath.Join(m0.Dir, "member/store")))
		m0.start(t)
		await(t, "the table", func() bool {
			got := try(t, "", append([]string{"status", "--endpoints", m0.Client}, flags...)...)
			return regexp.MustCompile(want).MatchString(got.out)
		})
	}
	status(`\| m0 +\|`)

	c.processes[1].start(t)
	c.do("user", "add", "root:secret")
	c.do("auth", "enable")
	await(t, "a login at m0", func() bool {
		return try(t, "", "get", "k", "--endpoints", m0.Client, "--user", "root:secret").code == cli.ExitOK
	})
	status(`\| m0 +\| follower +\|\n.*\| m1 +\| unreachable`, "--user", "root:secret")
}

// readBundle returns the names and contents of all files.
func readBundle(t *testing.T, name string) string {
	f, err := os.Open(name)
	noError(t, err)
	defer f.Close()
	unzipped, err := gzip.NewReader(f)
	noError(t, err)
	var all strings.Builder
	for archive := tar.NewReader(unzipped); ; {
		header, err := archive.Next()
		if err == io.EOF {
			return all.String()
		}
		noError(t, err)
		fmt.Fprintln(&all, header.Name)
		_, err = io.Copy(&all, archive)
		noError(t, err)
	}
}

func TestDoctorTokenKeys(t *testing.T) {
	long.Test(t)
	key := filepath.Join(t.TempDir(), "key")
	write := func(secret string) {
		if err := os.WriteFile(key, []byte(secret), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("old")
	flag := "--auth-token=jwt,sign-method=HS256,priv-key=" + key
	c := startCluster(t, flag)
	doctor := c.doctor(t)
	doctor.awaitHealthy()
	write("new")
	doctor.first("mixed-settings", "after a restart", "m0", "m1", "m2")
	c.processes[2].restart(t, flag)
	doctor.first("mixed-settings", "different JWT keys", "m2")
}

// TestDoctorWithACertificateOfNoUser: such a client gets only etcd's status, which is no basis for a diagnosis.
func TestDoctorWithACertificateOfNoUser(t *testing.T) {
	t.Parallel()
	s := secure(t)
	p := newTestCluster(t).bootstrap()
	s.enableAuth(p)
	flags := []string{"--endpoints", p.Client, "--cacert", s.Path("ca.crt"), "--cert", s.Path("laptop.crt"),
		"--key", s.Path("laptop.key")}

	got := try(t, "", append([]string{"doctor"}, flags...)...)
	if got.code != cli.ExitFailure || !strings.Contains(got.err, "the client certificate names no user") {
		t.Errorf("doctor: %+v", got)
	}
	got = try(t, "", append([]string{"status"}, flags...)...)
	if got.code != cli.ExitOK || !strings.Contains(got.out, p.Name) {
		t.Errorf("status: %+v", got)
	}
}
