package main

import (
	"fmt"
	"path"
	"slices"
	"strings"
)

// suite is the unit that passes, and that becomes stale. It uses fixed seeds only.
type suite struct {
	name        string
	queue       queue
	required    bool // the gate never leaves it out
	neverInGate bool // it runs only with "all", or by its name
	// changesHost is set if a run that is stopped would leave something installed. The gate then never stops it.
	changesHost bool
	needs       string // the arguments of .ci/install
	steps       []step

	// These are inputs besides the packages that the steps test: see repository.inputs.
	builds []string // packages that a script compiles
	data   string   // a regular expression for the start of file names
	// listsRootFiles says that data has all files that the tests find from the repository's root. Without it, a test
	// that names the root makes every file an input.
	listsRootFiles bool
}

// queue says what a suite may run beside. The suites of one queue run one after the other.
type queue int

const (
	busy       queue = iota // keeps the CPUs busy, and has timeouts in real time
	waiting                 // mostly waits for servers
	background              // does not depend on real time, and runs at the lowest priority
)

// defaultTests is the suite of the README's test command. The gate runs it even if it is not stale.
const defaultTests = "test"

// runVariable is proctest.RunVariable. That package links package testing.
const runVariable = "TEST_RUN_ID"

// checkVariables are set for all suites. They fix rapid's seed, make tests fail instead of skipping for a missing tool,
// and clear what a developer's shell may have set.
var checkVariables = []string{
	"RAPID_SEED=1", "RELEASED_REQUIRED=1", "PLAYGROUND_REQUIRED=1", "SPIN_REQUIRED=1", "CLIENTS_REQUIRED=1",
	"LONG_TESTS=", "BALSA_TEST_BINARY=", "GARAGE=", "FIRST_SEED=", "SEEDS=", "GOWORK=off", "GOGC=", "GODEBUG=",
	"RAPID_CHECKS=100", "UPDATE_RIGHTS=", "RELEASED_RECORD=",
}

const (
	anyFile = "."
	// lessGC saves a fifth of the CPU time of a build. Suites of real servers must not set it, because a server tunes
	// its collector only if GOGC is not set.
	lessGC = "GOGC=400"

	garage       = "conda:garage=2"
	goreleaser   = "conda:goreleaser=2.11.2"
	etcdPrograms = `conformance/(build\.sh|tools/)`
	installPage  = `\.ci/install-page|docs/operate/install\.md`
	apiFiles     = `\.ci/api|internal/dev/released/testdata/releases\.txt`
	modelTests   = `(cmd/balsa|host|internal/(lifecycle|server)|kv|lease|raft|server|test/api)/.*_test\.go`
	manualPages  = `README\.md|docs/.*\.md`
)

func suites(r *repository) []suite {
	return slices.Concat(basicSuites(r), vetSuites(r), seededSuites(r), longSuites(r), raceSuites(r), compatSuites(r),
		conformanceSuites(r), systemSuites(r), releaseSuites(r))
}

func basicSuites(r *repository) []suite {
	// strace kills a process at its second execve, which is that of a child of the test binary.
	const withoutProcesses = `-exec 'strace -f --seccomp-bpf -o /dev/null -e execve -e inject=execve:signal=KILL'`
	return []suite{
		{name: defaultTests, required: true, needs: "nodejs gcc libc6-dev", data: anyFile,
			steps: []step{r.goTest(lessGC, "./...", "")}},
		{name: "lint", required: true, queue: waiting, needs: "shellcheck npm", data: anyFile,
			steps: script("bash .ci/lint")},
		{name: "workflows", queue: background, needs: "shellcheck conda:actionlint=1.7", data: `\.github/`,
			steps: script("actionlint")},
		{name: "api", required: true, queue: background, steps: script("bash .ci/api newest"),
			builds: r.publicPackages(), data: apiFiles},
		{name: "api-all", queue: background, steps: script("bash .ci/api"), builds: r.publicPackages(), data: apiFiles},
		{name: "workspace", required: true, queue: waiting, steps: script("bash .ci/workspace balsaprom hashicorp"),
			data: `.*\.go$|(.*/)?go\.(mod|sum)$|\.ci/(workspace|scratch-clone)|release/split`},
		{name: "short", needs: "strace", listsRootFiles: true, // the suite of the default tests has the other files
			steps: []step{r.goTest(lessGC, "./...", "-short "+withoutProcesses)}},
		{name: "nested", listsRootFiles: true,
			steps: []step{r.goTest("", "balsaprom/...", ""), r.goTest("SEEDS=20", "hashicorp/...", "")}},
		{name: "bench", builds: []string{"cmd/balsa"}, data: etcdPrograms,
			steps: []step{r.goTest("", "bench/...", "")}},
	}
}

// vetSuites has a suite for each module. Only those of the released modules are required, because the others need
// minutes to compile their dependencies.
func vetSuites(r *repository) (all []suite) {
	for _, module := range r.modules() {
		environment := fmt.Sprintf(`%s GOFLAGS="$(go env GOFLAGS) %s"`, lessGC, compilerFlags(module))
		tested := r.match(module + "/...")
		all = append(all, suite{
			name: strings.TrimSuffix("vet-"+path.Base(module), "-."), queue: background,
			required: slices.Contains([]string{".", "balsaprom", "hashicorp"}, module),
			needs:    "go:honnef.co/go/tools/cmd/staticcheck@v0.8.2", data: `(.*/)?staticcheck\.conf`,
			listsRootFiles: true,
			steps: []step{
				{command: fmt.Sprintf("cd %s && %s go vet ./...", module, environment), tested: tested},
				{command: fmt.Sprintf("cd %s && %s staticcheck ./...", module, environment)},
			},
		})
	}
	return all
}

// workloads are those of the simulator besides the default, with the number of their fixed seeds.
var workloads = []struct {
	name  string
	seeds int
}{{"groups", 150}, {"archive", 100}, {"sleep", 50}, {"removals", 50}, {"reads", 50}, {"writes", 50},
	{"placement", 50}, {"replicas", 50}}

func seededSuites(r *repository) []suite {
	simulate := func(flags string) step {
		s := r.goTest("", "./sim", "-timeout=0 -run '^TestSeeds$' "+flags)
		s.repeat = "go test %s " + flags
		return s
	}
	var others []step
	for _, w := range workloads {
		others = append(others, simulate(fmt.Sprintf("-workload=%s -seeds=%d", w.name, w.seeds)))
	}
	for _, name := range []string{"", "groups", "archive"} {
		others = append(others, simulate("-workload="+name+" -first=5001 -seeds=20 -twice"))
	}
	return []suite{
		// These seeds have golden traces, and must reach every situation that the simulator counts.
		{name: "simulator", queue: background, steps: []step{simulate("-seeds=1000")}},
		{name: "simulator-workloads", queue: background, steps: others},
		{name: "drills", data: etcdPrograms,
			steps: []step{r.goTest("", "./"+drillPackage, "-run '^TestDrills$' -seeds=120 "+etcdutlFlag)}},
		{name: "mutants", builds: []string{"internal/dev/mutants"}, listsRootFiles: true,
			data:  `internal/dev/mutants/killers\.txt`,
			steps: []step{{command: lessGC + " go run ./internal/dev/mutants", tested: r.killerPackages()}}},
	}
}

const (
	drillPackage = "cmd/balsa/internal/drill"
	etcdutlFlag  = `-etcdutl="$(bash conformance/build.sh etcdutl-3.7)/etcdutl-3.7"`
)

// longSuites divides the long tests of the root module by their files. The last suite has all that are left.
func longSuites(r *repository) []suite {
	files := r.testFiles()
	long := func(pattern string) []step { return []step{r.longTests("", files.take(pattern), "")} }
	e2e := func(name, needs, pattern string) suite {
		return suite{name: name, queue: waiting, needs: needs, listsRootFiles: true,
			steps: long("cmd/balsa/e2e/(" + pattern + ")")}
	}
	manyGroups := r.goTest("LONG_TESTS=1", "./test/api", "-run 'TestChaos$' -chaos.groups 10000 -chaos.faults 1")
	return []suite{
		{name: "models", queue: background, needs: "spin gcc", steps: long("internal/dev/models/"),
			data: modelTests, listsRootFiles: true},
		{name: "long-library", steps: append(long("test/api/"), manyGroups)},
		{name: "long-programs", data: manualPages + "|examples/", listsRootFiles: true, builds: r.publicPackages(),
			steps: long("examples/|internal/dev/testkit/pages/")},
		{name: "long-host", steps: long("host/")},
		{name: "long-store", steps: long("kv/")},
		{name: "long-simulator", needs: "nodejs", steps: long("sim/|page/")},
		{name: "long-server", steps: append(long("server/|internal/server/"),
			r.goTest("", "./server ./internal/server/instance", "-store=memory"))},
		{name: "long-drills", steps: long(drillPackage + "/")},
		{name: "e2e-backup", queue: waiting, needs: garage, listsRootFiles: true,
			steps: []step{r.longTests("GARAGE=garage", files.take("cmd/balsa/e2e/(archive|autorestore|s3)"), "")}},
		e2e("e2e-doctor", "strace", "doctor|status|top"),
		e2e("e2e-repair", "", "autoreplace|checkpoint|failedstart|forcenewcluster|recover|repair|storekills"),
		// These tests load their servers fully, so they are in the busy queue.
		{name: "e2e-resources", listsRootFiles: true,
			steps: long("cmd/balsa/e2e/(fulldisk|memory|storememory|storespace)")},
		e2e("e2e-upgrade", "", "released|restoreinplace|rolling|upgrade"),
		{name: "e2e-other", queue: waiting, data: `deploy/|docs/embed/`, listsRootFiles: true,
			steps: long("cmd/balsa/e2e/")},
		{name: "soak", neverInGate: true, builds: []string{"cmd/balsa"}, steps: long("cmd/balsa/internal/soak/")},
		{name: "long-other", steps: long(anyFile)},
	}
}

// raceSuites divides the packages of the root module. They leave out the packages and tests that have one goroutine,
// and would only take longer.
func raceSuites(r *repository) []suite {
	const sequential = `-skip '^Test(Simulated|Machines|AgainstModel|OnDisk|.*DuringRecovery)$'`
	files := r.testFiles()
	files.take("raft/|sim/|page/|internal/dev/(ci|models|mutants|testkit/pages|tidy)/")
	race := func(pattern, flags string) step {
		return r.goTest("", localPatterns(files.take(pattern)), "-race "+sequential+" "+flags)
	}
	// These long tests have concurrent clients or state machines. The others wait for processes.
	raceLong := func(pattern string) step { return r.longTests("", r.testFiles().take(pattern), "-race") }
	all := []suite{
		{name: "race-library", steps: []step{
			race("[^/]*$|balsatest/|examples/(counter|jobs|ledger|shards)/", ""),
			r.goTest("", "./sim", "-race -run '^Test(Seeds|Shrunk)$' -seeds=2")}},
		{name: "race-api", steps: []step{race("test/api/", "")}},
		{name: "race-store", data: "docs/operate/troubleshooting.md", listsRootFiles: true,
			steps: []step{race("(kv|watch|lease|auth|backup|internal/lifecycle)/|"+
				"internal/server/(config|observe/diagnosis|offline|start)/", "")}},
		{name: "race-server", steps: []step{race("(server|internal/server|etcdtest|embed|examples/embedded)/", "")}},
		{name: "race-commands", data: manualPages + "|deploy/", listsRootFiles: true, steps: []step{
			race("cmd/", "-parallel 2"),
			r.goTest("LONG_TESTS=1", "./cmd/balsa/e2e",
				"-race -parallel 2 -run '^Test(StartOnCorruptFiles|Doctor(Members|Split|UntrustedPeer))$'")}},
		{name: "race-host", steps: []step{race(anyFile, "")}},
		{name: "race-long", steps: []step{
			raceLong("test/api/(chaos|rolling|tls_change)_test|examples/shards/hosts_test|" +
				"server/bootstrap/|internal/server/start/starter/"),
			r.goTest("LONG_TESTS=1", "./sim", "-race -run '^Test(Goroutines|DiskOfMachine)$'")}},
		{name: "race-long-kv", steps: []step{raceLong("kv/disk/|kv/(concurrent|lease)_test")}},
	}
	for i := range all {
		all[i].needs = "gcc libc6-dev"
	}
	return all
}

// compatSuites run the tests of releases, which come from Git and never change.
func compatSuites(r *repository) []suite {
	compat := func(name string, queue queue, needs, variables string, arguments ...string) suite {
		s := suite{name: name, queue: queue, needs: needs, data: `internal/dev/released/compat/`}
		s.builds = append(r.publicPackages(), "internal/dev/released/compat")
		for _, a := range arguments {
			s.steps = append(s.steps, script(variables+"go run ./internal/dev/released/compat "+a)...)
		}
		return s
	}
	library := func(release string) []string {
		release = "-release " + release
		return []string{release + " -suite api", release + " -suite adapter", release + " -suite programs"}
	}
	return []suite{
		compat("compat-library", busy, "", "", library("newest")...),
		compat("compat-library-older", busy, "", "", library("older")...),
		compat("compat-e2e", waiting, "strace "+garage, "GARAGE=garage ", "-release newest -suite e2e"),
		compat("compat-e2e-older", waiting, "strace "+garage, "GARAGE=garage ", "-release older -suite e2e"),
	}
}

// conformanceSuites are in nested modules. Each builds or installs its counterpart at the first run.
func conformanceSuites(r *repository) []suite {
	conformance := func(name, needs, data, packages, flags string) suite {
		return suite{name: name, queue: waiting, needs: needs, data: etcdPrograms + data, listsRootFiles: true,
			steps: []step{r.goTest("", packages, flags)}}
	}
	return []suite{
		conformance("conformance", "micromamba patroni python3-etcd postgresql openssl",
			`|docs/embed/dependencies\.md`, "conformance", ""),
		conformance("clients", "npm haproxy python3-etcd3 python3-etcd3gw", "", "conformance/clients", "-parallel 4"),
		conformance("manual", "", "|docs/operate/|deploy/systemd/", "conformance/manual", ""),
		conformance("deployers", "", "", "conformance/deployers", "-parallel 4"),
		conformance("etcdtests", "", "", "conformance/etcdtests", ""),
		conformance("kubernetes", "micromamba", "", "conformance/kubernetes", ""),
		conformance("chart", "micromamba", "", "conformance/helm", "-parallel 4 -skip '^TestImage$'"),
		conformance("image", "micromamba bubblewrap namespaces", "|docs/operate/", "conformance/helm",
			"-run '^TestImage$'"),
		conformance("alerts", "", "", "conformance/alerts", ""),
		conformance("browser", "chromium", "", "conformance/browser", "-skip '^TestSite'"),
		{name: "site", queue: waiting, needs: "chromium npm micromamba conda:ruff=0.16", data: anyFile, steps: append(
			script("ruff check --no-cache internal/dev/site && ruff format --no-cache --check internal/dev/site"),
			r.goTest("", "conformance/browser", "-run '^TestSite'"))},
	}
}

// systemSuites check other operating systems and architectures.
func systemSuites(r *repository) []suite {
	const (
		wine    = "wine64 binutils-mingw-w64-x86-64"
		arm64   = `GOARCH=arm64 GOFLAGS="$(go env GOFLAGS) -exec=qemu-aarch64" `
		scripts = `\.ci/(portable|wine)`
		// sharedFiles matches all of internal except internal/server, which the library does not link.
		sharedFiles = `internal/([^s]|s[^e]|se[^r])`
		// libraryFiles includes the tests of all packages that the library links.
		libraryFiles = scripts + `|[^/]*\.go$|go\.mod|` + sharedFiles +
			`|(balsatest|certs|host|raft|recording|snapshot|test|trace|transport|vfs|wal|wire)/`
	)
	return []suite{
		{name: "typecheck", required: true, queue: waiting, data: `.*\.go$|(.*/)?go\.mod$`,
			steps: script(lessGC + " go run ./internal/dev/ci/typecheck . balsaprom hashicorp")},
		{name: "windows-library", needs: wine, data: libraryFiles,
			steps: script("bash .ci/wine bash .ci/portable library")},
		{name: "windows-binary", needs: wine, builds: []string{"cmd/balsa"},
			data:  scripts + `|cmd/balsa/internal/smoke/|internal/dev/testkit/`,
			steps: script("bash .ci/wine bash .ci/portable binary")},
		{name: "arm64-library", needs: "qemu-user", data: libraryFiles,
			steps: script(arm64 + "bash .ci/portable library")},
	}
}

func releaseSuites(r *repository) []suite {
	return []suite{
		{name: "modules", needs: "zopfli nodejs", steps: script("bash .ci/modules"),
			builds: r.publicPackages(),
			data:   `\.ci/(modules|scratch-clone)|release/|page/|internal/dev/|` + installPage},
		{name: "release", needs: "root skopeo jq " + goreleaser, changesHost: true, steps: script("bash .ci/release"),
			builds: []string{"cmd/balsa", "release"},
			data: `\.ci/(release|scratch-clone)|release/|deploy/systemd/|LICENSE|docs/reference/(cli|settings)\.md|` +
				installPage},
		// This suite and "release" both build into dist/, so they must be in the same queue.
		{name: "guest", neverInGate: true, needs: "root qemu-system-x86 mmdebstrap fdisk e2fsprogs " + goreleaser,
			builds: []string{"cmd/balsa", "release"}, listsRootFiles: true,
			data:  `release/|deploy/systemd/|docs/operate/(install|deploy|restore|migrate-from-etcd)\.md`,
			steps: []step{r.goTest("GUEST_PACKAGE=", "conformance/guest", "-timeout=2h")}},
		// A release is built without cgo, so Pebble's memory is on the Go heap, and the memory tests are repeated. The
		// flags are those of a release, whose build cache this shares.
		{name: "e2e-without-cgo", listsRootFiles: true, steps: append(
			script(`CGO_ENABLED=0 go build -trimpath -ldflags='-s -w' -o "$TMPDIR/balsa" ./cmd/balsa`),
			r.goTest("LONG_TESTS=1 BALSA_TEST_BINARY=$TMPDIR/balsa", "./cmd/balsa/e2e",
				"-run 'StayWithinMemory|StaysInItsMemory'"))},
	}
}
