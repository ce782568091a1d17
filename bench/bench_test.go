package main

import (
	"bytes"
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/balsa-raft/balsa"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
)

// TestMain lets the test's own program be the process that bench starts for each system.
func TestMain(m *testing.M) {
	if len(os.Args) > 1 && (os.Args[1] == "-only" || os.Args[1] == childCommand || os.Args[1] == floorCommand) {
		main()
		return
	}
	os.Exit(m.Run())
}

// errUnlucky is the error of a measurement that may have had bad luck: the machine stood still for its 120 ms, or
// there was an election.
var errUnlucky = errors.New("not as it should be")

// TestSystems: every system starts, performs each operation that it has, and applies on all members what it has
// acknowledged.
func TestSystems(t *testing.T) {
	w := workload{ops: operations, conc: []int{1, 32}, payload: 64, warmUp: 20 * time.Millisecond,
		length: 120 * time.Millisecond}
	for _, s := range systems {
		t.Run(s.name, func(t *testing.T) {
			t.Parallel()
			for tries := 1; ; tries++ {
				runs := map[string]int{}
				err := measure(s, t.TempDir(), w, func(r Result) error {
					if r.Failed > 0 || r.done == 0 || r.P50us <= 0 || r.P99us < r.P50us || r.CPUusPerOp <= 0 ||
						r.AllocsPerOp <= 0 {
						return fmt.Errorf("%w: %+v", errUnlucky, r)
					}
					runs[r.Op]++
					return nil
				})
				if err == nil && (runs[opWrite] != 2 || runs[opRead] != 2 ||
					runs[opFollowerWrite] != 2 && s.name != "hashicorp") {
					t.Fatalf("ran %v", runs)
				}
				if err == nil {
					return
				}
				if !errors.Is(err, errUnlucky) || tries == 4 {
					t.Fatal(err)
				}
				t.Log(err)
			}
		})
	}
}

// TestLost: a system is found out if its members do not apply what it has acknowledged.
func TestLost(t *testing.T) {
	c := &cluster{applied: func() []uint64 { return []uint64{10, 9, 10} }}
	err := awaitApplied(system{name: "liar"}, c, 10, 20*time.Millisecond)
	if err == nil || !strings.Contains(err.Error(), "member 2 has applied 9") {
		t.Errorf("got %v", err)
	}
}

// TestCommand runs the whole program, with processes of its own.
func TestCommand(t *testing.T) {
	dir := t.TempDir()
	output, results := filepath.Join(dir, "report.html"), filepath.Join(dir, "results.json")
	var out, progress bytes.Buffer
	err := run(context.Background(), []string{"-systems", "floor", "-ops", "write,read", "-conc", "1,8", "-rounds", "2",
		"-seconds", "0.05", "-warm-up", "0.01",
		"-dir", dir, "-output", output, "-json", results}, &out, &progress)
	if err != nil {
		t.Fatalf("%v\n%s", err, &progress)
	}
	for _, want := range []string{"write, 8 callers", "linearizable read, 1 caller", "floor"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("the table lacks %q:\n%s", want, &out)
		}
	}
	page, err := os.ReadFile(output)
	if err != nil {
		t.Fatal(err)
	}
	checkPage(t, page)
	if _, err := os.Stat(results); err != nil {
		t.Error(err)
	}
	if left, _ := filepath.Glob(filepath.Join(dir, "balsa-bench-*")); len(left) > 0 {
		t.Errorf("left behind: %v", left)
	}
}

// TestScale runs all parts, with processes of their own. Two runs make one report.
func TestScale(t *testing.T) {
	for _, counts := range []*[]int{&callerCounts, &connectionCounts, &memberCounts, &commandSizes} {
		all := *counts
		*counts = all[:1]
		defer func() { *counts = all }()
	}
	dir := t.TempDir()
	output := filepath.Join(dir, "report.html")
	first, second := filepath.Join(dir, "first.json"), filepath.Join(dir, "second.json")
	for _, run := range [][]string{
		{"-parts", "log,callers,members,memory", "-json", first},
		{"-parts", "connections,soak,large,follower", "-with", first, "-json", second},
	} {
		var out, progress bytes.Buffer
		args := append(run, "-entries", "12000", "-writes", "5000", "-soak", "2s", "-state", "1", "-seconds", "0.3",
			"-warm-up", "0.01", "-dir", dir, "-output", output)
		if err := runScale(context.Background(), args, &out, &progress); err != nil {
			t.Fatalf("%v\n%s", err, &progress)
		}
	}
	d, err := readDocument(second)
	if err != nil {
		t.Fatal(err)
	}
	want := map[string]int{"log": 2, "callers": 2, "connections": 3, "members": 1, "memory": 30, "soak": 3, "large": 2,
		"follower": 6}
	for _, p := range parts {
		if p.asked {
			continue
		}
		r := d.Scale.of(p.name)
		if r == nil || len(r.Points) != want[p.name] {
			t.Errorf("%s: %+v, want %d points", p.name, r, want[p.name])
			continue
		}
		for _, at := range r.Points {
			for _, c := range p.columns {
				// There may be none of these yet, or no /proc that tells them.
				maybe := []string{valSnapshots, valRSS, valCPU, valHeap}
				if v, ok := at.Values[c.value]; (!ok || v <= 0) && !slices.Contains(maybe, c.value) {
					t.Errorf("%s: %+v has no %s", p.name, at, c.value)
				}
			}
		}
	}
	page, err := os.ReadFile(output)
	if err != nil {
		t.Fatal(err)
	}
	checkPage(t, page)
	if left, _ := filepath.Glob(filepath.Join(dir, "balsa-*")); len(left) > 0 {
		t.Errorf("left behind: %v", left)
	}
}

// TestStore measures a store of very few keys, in two runs that make one report. The second run finds a store that the
// first one has filled.
func TestStore(t *testing.T) {
	defer func(all string) { etcdProgram = all }(etcdProgram)
	etcdProgram = "" // it takes minutes to build
	dir := t.TempDir()
	output, results := filepath.Join(dir, "report.html"), filepath.Join(dir, "results.json")
	for _, run := range []string{
		"-rows start,latency,memory,written -store memory=",
		"-rows puts,join,tail,page -others 1 -store memory= -store other=--max-txn-ops=200",
	} {
		var out, progress bytes.Buffer
		args := append(strings.Fields(run), "-parts", "store", "-keys", "10000", "-soak", "1s", "-seconds", "0.05",
			"-warm-up", "0.01", "-dir", dir,
			"-filled", filepath.Join(dir, "filled"), "-output", output, "-json", results)
		if _, err := os.Stat(results); err == nil {
			args = append(args, "-with", results)
		}
		if err := runScale(context.Background(), args, &out, &progress); err != nil {
			t.Fatalf("%v\n%s", err, &progress)
		}
		t.Logf("%s\n%s", &progress, &out)
	}
	d, err := readDocument(results)
	if err != nil {
		t.Fatal(err)
	}
	found := map[string]int{}
	for _, f := range d.Scale.of("store").Figures {
		found[f.What]++
		if !(f.Value > 0) {
			t.Errorf("%+v", f)
		}
	}
	for _, g := range storeGoals {
		want := 1
		switch g.value {
		case valJoin, valJoinOverCopy, valTail:
			want = 2 // of both engines
		case valPageFirst, valPageNext, valLargeStart, valLargeKilled:
			want = 0 // there is no etcd, and the row large is not asked for
		case valCPUOver, valPeak, valWrittenTenth, valWrittenFull:
			continue // there may be no /proc, or no disk
		}
		if found[g.title] != want {
			t.Errorf("%s: %d figures, want %d", g.title, found[g.title], want)
		}
	}
	page, err := os.ReadFile(output)
	if err != nil {
		t.Fatal(err)
	}
	checkPage(t, page)
	if left, _ := filepath.Glob(filepath.Join(dir, "balsa-*")); len(left) > 0 {
		t.Errorf("left behind: %v", left)
	}
}

// sizes is a server that answers a put with an error unless the value is as long as the key says.
type sizes struct{ pb.UnimplementedKVServer }

func (sizes) Put(_ context.Context, r *pb.PutRequest) (*pb.PutResponse, error) {
	if fmt.Sprint(len(r.Value)) != string(r.Key) {
		return nil, status.Errorf(codes.DataLoss, "%s: %d bytes", r.Key, len(r.Value))
	}
	return &pb.PutResponse{}, nil
}

// TestLean: requests of all sizes arrive, more at once than the server takes, and errors are told.
func TestLean(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := grpc.NewServer()
	pb.RegisterKVServer(s, sizes{})
	go s.Serve(l)
	defer s.Stop()
	c, err := dialLean(l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	put := func(key, size int) error {
		b, err := proto.Marshal(&pb.PutRequest{Key: fmt.Append(nil, key), Value: make([]byte, size)})
		if err != nil {
			return err
		}
		return c.call(t.Context(), methodPut, b)
	}
	var all sync.WaitGroup
	for i := range 64 {
		all.Go(func() {
			for size := i; size < leanBytesMax-20; size += 501 {
				if err := put(size, size); err != nil {
					t.Errorf("%d bytes: %v", size, err)
				}
			}
		})
	}
	all.Wait()
	if err := put(7, 8); status.Code(err) != codes.DataLoss || !strings.Contains(err.Error(), "7: 8 bytes") {
		t.Errorf("got %v", err)
	}
	if err := c.call(t.Context(), methodRange, nil); status.Code(err) != codes.Unimplemented {
		t.Errorf("got %v", err)
	}
	s.Stop()
	if err := put(1, 1); err == nil || status.Code(err) != codes.Unknown {
		t.Errorf("got %v after the end of the server", err)
	}
}

func TestScaleFlags(t *testing.T) {
	for _, test := range []struct{ args, want string }{
		{"-parts log,fly", `no part "fly"`},
		{"-entries 5", "-entries"},
		{"-soak 1ms", "-soak"},
		{"-state -1", "-state"},
		{"-seconds 0", "-seconds"},
		{"-rounds 0", "-rounds"},
		{"-rows start,fly", `no row "fly"`},
		{"-store disk", "-store"},
		{"-store a= -store a=", "-store"},
		{"-keys 5", "-keys"},
		{"-others 3", "-others"},
		{"log", "no flag"},
	} {
		if _, err := parseScale(strings.Fields(test.args), io.Discard); err == nil ||
			!strings.Contains(err.Error(), test.want) {
			t.Errorf("%s: got %v, want %q in it", test.args, err, test.want)
		}
	}
}

// TestLedger: a snapshot does not see what comes after it, and restores what came before it.
func TestLedger(t *testing.T) {
	l := newLedger(2 * ledgerChunk)
	put := func(commands ...string) {
		if err := l.Apply(func(yield func(balsa.Entry[[]byte, struct{}]) bool) {
			for _, c := range commands {
				if !yield(balsa.Entry[[]byte, struct{}]{Command: []byte(c)}) {
					return
				}
			}
		}); err != nil {
			t.Fatal(err)
		}
	}
	put(strings.Repeat("a", ledgerChunk+1), "b")
	write, err := l.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	put(strings.Repeat("c", 2*ledgerChunk))
	var snapshot bytes.Buffer
	if err := write(&snapshot); err != nil {
		t.Fatal(err)
	}
	again := newLedger(2 * ledgerChunk)
	if err := again.Restore(&snapshot); err != nil {
		t.Fatal(err)
	}
	if again.executed() != 2 || again.at != ledgerChunk+2 || string(again.chunks[1][:3]) != "ab\x00" ||
		again.chunks[0][0] != 'a' || l.chunks[0][0] != 'c' {
		t.Errorf("%d commands, the next at %d, %q", again.executed(), again.at, again.chunks[1][:3])
	}
}

// inPlot is the area in which points and bars may be.
var inPlot = map[string][2]float64{
	"cx": {chartLeft, chartWidth - chartRight}, "x": {chartLeft, chartWidth - chartRight}, "width": {1, chartWidth},
	"cy": {chartTop, chartHeight - chartBottom}, "y": {chartTop, chartHeight - chartBottom}, "height": {1, chartHeight},
}

// checkPage checks that the page is well formed, and loads nothing from elsewhere.
func checkPage(t *testing.T, page []byte) {
	t.Helper()
	_, body, _ := bytes.Cut(page, []byte("</style></head>"))
	d := xml.NewDecoder(bytes.NewReader(append([]byte("<html>"), body...)))
	for {
		token, err := d.Token()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			t.Fatal(err)
		}
		if e, ok := token.(xml.StartElement); ok {
			for _, a := range e.Attr {
				if a.Name.Local == "src" || a.Name.Local == "href" || strings.Contains(a.Value, "NaN") ||
					strings.Contains(a.Value, "Inf") {
					t.Errorf("<%s %s=%q>", e.Name.Local, a.Name.Local, a.Value)
				}
				if limit, ok := inPlot[a.Name.Local]; ok && (e.Name.Local == "circle" || e.Name.Local == "rect") {
					if v, err := strconv.ParseFloat(a.Value, 64); err != nil || v < limit[0] || v > limit[1] {
						t.Errorf("<%s %s=%q> lies outside of the plot", e.Name.Local, a.Name.Local, a.Value)
					}
				}
			}
		}
	}
}

// TestReport: the plots are right even if a system lacks an operation, if there is a single number of callers, and
// if values are zero.
func TestReport(t *testing.T) {
	for _, conc := range [][]int{{1}, {1, 64, 512}} {
		s := &settings{systems: systems, rounds: 3,
			workload: workload{ops: operations, conc: conc, payload: 128, length: time.Second}}
		var results []Result
		for round := range 3 {
			for i, sys := range systems {
				for _, op := range operations {
					for _, n := range conc {
						if op == opFollowerWrite && sys.name == "hashicorp" ||
							op == opRead && sys.name == "balsa" && n == 64 {
							continue // as after Ctrl-C
						}
						x := float64((i + 1) * n * (round + 1))
						results = append(results, Result{System: sys.name, Round: round, Op: op, Conc: n,
							OpsPerSec: 1000 * x, P50us: 100 / x, P99us: 1e6 / x, CPUusPerOp: x,
							AllocsPerOp: float64(i)})
					}
				}
			}
		}
		page, err := document{Machine: machine{CPU: "<a & b>"}, Settings: s.document(), Results: results}.page()
		if err != nil {
			t.Fatal(err)
		}
		checkPage(t, page)
	}
}

func TestSummary(t *testing.T) {
	s := &settings{systems: systems, workload: workload{ops: []string{opWrite}, conc: []int{1}}}
	var results []Result
	for round, ops := range []map[string]float64{
		{"floor": 100, "hashicorp": 20, "etcd": 30, "dragonboat": 15, "balsa": 90},
		{"floor": 200, "hashicorp": 10, "etcd": 40, "dragonboat": 20, "balsa": 60},
		// This is a moment in which the machine did something else.
		{"floor": 50, "hashicorp": 50, "etcd": 25, "dragonboat": 30, "balsa": 20},
	} {
		for name, n := range ops {
			results = append(results, Result{System: name, Round: round, Op: opWrite, Conc: 1, OpsPerSec: n})
		}
	}
	sum := summarize(s, results)
	got := fmt.Sprintln()
	for _, sys := range systems {
		if r := sum.row(opWrite, 1, sys.name); r != nil {
			got += fmt.Sprintln(sys.name, r.opsPerSec, r.least, r.most, ratio(r.toFloor), ratio(r.toBestPeer))
		}
	}
	want := `
floor 100 50 200  
hashicorp 20 10 50 0.20 0.67
etcd 30 25 40 0.30 1.00
dragonboat 20 15 30 0.15 0.50
balsa 60 20 90 0.40 1.50
`
	if got != want {
		t.Errorf("got %s\nwant %s", got, want)
	}
}

func TestFlags(t *testing.T) {
	for _, test := range []struct{ args, want string }{
		{"-systems etcd,paxos", `no system "paxos"`},
		{"-ops write,fly", `no operation "fly"`},
		{"-conc 0", "1 to 100000"},
		{"-conc many", "1 to 100000"},
		{"-conc ,", "must name something"},
		{"-payload 0", "-payload"},
		{"-seconds 0", "-seconds"},
		{"-rounds 0", "-rounds"},
		{"balsa", "no flag"},
	} {
		_, err := parse(strings.Fields(test.args), io.Discard)
		if err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s: got %v, want %q in it", test.args, err, test.want)
		}
	}
	if _, err := parse(nil, io.Discard); err != nil {
		t.Error(err)
	}
}
