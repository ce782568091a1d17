package browser

import (
	"encoding/json"
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/codetexts"
	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
	"github.com/balsa-raft/balsa/internal/diagnosis"
	"github.com/chromedp/chromedp"
)

// firstResults is how many results a reader sees without scrolling.
const firstResults = 3

const etcdctlLogLine = `{"level":"warn","ts":"2027-01-08T10:00:00.000Z","logger":"etcd-client",` +
	`"caller":"v3@v3.7.3/retry_interceptor.go:68","msg":"retrying of unary invoker failed",` +
	`"target":"etcd-endpoints://0xc0001a2000/127.0.0.1:2379","method":"/etcdserverpb.KV/Put","attempt":0,"error":%q}`

// checkSearch pastes queries into the search field. The first result must lead to the expected address.
func checkSearch(b *tab) {
	b.do(chromedp.Navigate(b.url + "docs/index.html"))
	b.js(`document.querySelector("label[for=__search]").click()`)
	for _, test := range []struct{ query, address string }{
		{"--max-txn-ops", "reference/settings.html#max-txn-ops"},
		{"restore a backup", "operate/restore.html#"},
		{"Error: etcdserver: no leader", "reference/errors.html#etcdserver-no-leader"},
	} {
		// A paste by mouse or by touch causes no key event.
		b.js(fmt.Sprintf(`{
			const input = document.querySelector("[data-md-component=search-query]");
			input.focus();
			input.select();
			document.execCommand("insertText", false, %q);
		}`, test.query))
		b.await(fmt.Sprintf(`[...document.querySelectorAll(".md-search-result__item:first-child > a")]
			.some((a) => a.href.includes(%q))`, test.address))
	}
	// chromedp.KeyEvent would also submit the form, although the theme prevents that.
	b.js(`document.activeElement.dispatchEvent(new KeyboardEvent("keydown", { key: "Enter", bubbles: true }))`)
	b.awaitNextPage(`document.querySelector("tr:target")?.innerText.startsWith("etcdserver: no leader") === true`)
}

// result is the best section or row of a page, as the search shows it.
type result struct{ Location, Text string }

// search asks the site's search worker, which is much faster than to render each result.
func search(b *tab, queries []string) [][]result {
	b.t.Helper()
	encoded, err := json.Marshal(queries)
	if err != nil {
		b.t.Fatal(err)
	}
	b.js(fmt.Sprintf(`window.found = undefined; void (async () => {
		const ask = (type, data) => new Promise((resolve, reject) => {
			worker.onmessage = (message) => resolve(message.data.data);
			worker.onerror = (error) => reject(error.message);
			worker.postMessage({ type, data });
		});
		if (!window.worker) {
			window.worker = new Worker(JSON.parse(document.getElementById("__config").textContent).search);
			await ask(0, await (await fetch("search/search_index.json")).json());
		}
		const text = (html) => new DOMParser().parseFromString(html, "text/html").body.textContent;
		const all = [];
		for (const query of %s) {
			const pages = (await ask(2, query)).items.slice(0, %d);
			all.push(pages.map(([best]) => ({ Location: best.location, Text: text(best.title + " " + best.text) })));
		}
		return all;
	})().then((all) => (window.found = JSON.stringify(all)), (error) => (window.found = String(error)))`,
		encoded, firstResults))
	b.await(`window.found !== undefined`)
	var found [][]result
	if text := b.text(`window.found`); json.Unmarshal([]byte(text), &found) != nil {
		b.t.Fatalf("the search has failed: %s", text)
	}
	return found
}

// expectation is a query, and a text that one of its first results must show or have in its address.
type expectation struct{ query, want string }

func expectFound(b *tab, kind string, atLeast int, all []expectation) {
	b.t.Helper()
	if len(all) < atLeast {
		b.t.Errorf("only %d %s are found in the code", len(all), kind)
	}
	// A batch must end within the patience of await, on a busy host too.
	for batch := range slices.Chunk(all, 50) {
		var queries []string
		for _, e := range batch {
			queries = append(queries, e.query)
		}
		for i, results := range search(b, queries) {
			want := wholeName(batch[i].want)
			isWanted := func(r result) bool { return want.MatchString(r.Text) || want.MatchString(r.Location) }
			if !slices.ContainsFunc(results, isWanted) {
				b.t.Errorf("%s: %s does not find %q, but %.70q", kind, batch[i].query, batch[i].want, results)
			}
		}
	}
}

// wholeName matches a text, unless it is only a part of a longer name.
func wholeName(text string) *regexp.Regexp {
	return regexp.MustCompile(`(^|[^\w-])` + regexp.QuoteMeta(text) + `($|[^\w-])`)
}

// checkQueries tries what readers type and paste.
func checkQueries(b *tab) {
	const (
		noLeader = "etcdserver: no leader"
		expired  = "certificate has expired"
		noEffect = "settings.html#flags-that-have-no-effect"
	)
	expectFound(b, "queries", 0, []expectation{
		{"restore a backup", "operate/restore.html"},
		{"restore point in time", "operate/restore.html"},
		{"add a member", "operate/membership.html#add-a-member"},
		{"how do I remove a member?", "operate/membership.html#remove-a-member"},
		{"embed state machine", "start/library.html"},
		{"deploy three members tls", "operate/tls.html"},
		{"joint consensus", "concepts.html"},
		{"greedy client", "operate/monitoring.html"},
		{"defragmen", "Defragmentation"},
		{"kuberntes", "Kubernetes"},

		{"--snapshot-count", noEffect},
		{"--snapshot-count=10000", noEffect},
		{"ETCD_SNAPSHOT_COUNT", noEffect},
		{`Environment="ETCD_DATA_DIR=/var/lib/etcd"`, "settings.html#data-dir"},
		{"quota-backend-bytes: 8589934592", "settings.html#quota-backend-bytes"},

		{expired, expired},
		{"x509: certificate has expired or is not yet valid: current time 2027-01-08T10:00:00Z is after " +
			"2026-12-01T00:00:00Z", expired},
		{"Error: etcdserver: mvcc: database space exceeded", "maintenance.html#database-space-exceeded-nospace-alarm"},
		{"rpc error: code = Unavailable desc = " + noLeader, noLeader},
		{`"` + noLeader + `"`, noLeader},
		{"context deadline exceeded", "context deadline exceeded"},
		{"connection refused", "connection refused"},
		{fmt.Sprintf(etcdctlLogLine, `rpc error: code = DeadlineExceeded desc = latest balancer error: connection `+
			`error: desc = "transport: Error while dialing: dial tcp 127.0.0.1:2379: connect: connection refused"`),
			"connection refused"},
	})

	// search fails the test if one of these throws or hangs.
	search(b, []string{
		"", " ", "-", "--", ":", `"`, `\`, "*", "^~+", "(((", "...", "the", "<img src=x>", "__proto__", "constructor",
		"日本語", "🙂", "\x00", strings.Repeat("a", 100_000), strings.Repeat("a-", 100_000),
		strings.Repeat(etcdctlLogLine, 1000),
	})
}

// checkNamesFromCode searches for each flag, error, check, condition and metric.
func checkNamesFromCode(b *tab) {
	source := codetexts.Source{T: b.t, Root: "../../.."}

	var serverErrors []expectation
	for _, text := range source.ServerErrors() {
		pasted := strings.ReplaceAll(text, codetexts.Variable, "17")
		line := fmt.Sprintf(etcdctlLogLine, "rpc error: code = Unknown desc = "+pasted)
		want := errorStart(text)
		serverErrors = append(serverErrors, expectation{"Error: " + pasted, want}, expectation{line, want})
	}
	expectFound(b, "server errors", 200, serverErrors)

	var sentinels []expectation
	for _, e := range source.LibraryErrors() {
		sentinels = append(sentinels, expectation{e.Text, e.Text}, expectation{e.Name, e.Name})
	}
	expectFound(b, "library errors", 60, sentinels)

	var checks []string
	for _, check := range diagnosis.Checks {
		checks = append(checks, check.Name)
	}
	expectFound(b, "checks", 20, verbatim(checks))
	expectFound(b, "conditions", 20, verbatim(source.Conditions()))
	expectFound(b, "metrics", 100, verbatim(source.Metrics()))
	expectFound(b, "flags of commands", 100, verbatim(commandFlags(b.t)))

	var settings []expectation
	for _, flag := range serverFlags(b.t) {
		variable := "ETCD_" + strings.ToUpper(strings.ReplaceAll(strings.TrimPrefix(flag, "--"), "-", "_"))
		settings = append(settings, expectation{flag, flag}, expectation{variable + "=1", flag})
	}
	expectFound(b, "server flags", 300, settings)
}

// errorStart returns etcd's text, or else the first words: the manual does not repeat the advice of Balsa's errors.
func errorStart(text string) string {
	if strings.HasPrefix(text, "etcdserver: ") {
		return strings.TrimSuffix(text, ": "+codetexts.Variable)
	}
	words := strings.Fields(text)
	end := min(len(words), 4)
	for i := 1; i < end; i++ {
		if strings.HasSuffix(words[i], ":") {
			end = i + 1
		}
	}
	return strings.TrimRight(strings.Join(words[:end], " "), ":;,")
}

func verbatim(names []string) (all []expectation) {
	for _, name := range names {
		all = append(all, expectation{name, name})
	}
	return all
}

// serverFlags includes etcd's flags that Balsa lacks, which the binary does not list.
func serverFlags(t *testing.T) []string {
	list := exec.Command("go", "run", "./internal/dev/site/serverflags")
	list.Dir = "../../.."
	out, err := list.Output()
	if err != nil {
		t.Fatalf("%v: %v", list, err)
	}
	return strings.Fields(string(out))
}

var (
	helpFlag    = regexp.MustCompile(`(?m)^ +(?:-\w, )?(--[\w-]+)`)
	helpCommand = regexp.MustCompile(`(?m)^([a-z-]+)\t`)
)

// commandFlags returns the flags that the help of a command or of its subcommands lists.
func commandFlags(t *testing.T, command ...string) []string {
	output := func(args ...string) string {
		out, err := exec.Command(proctest.Balsa(t), args...).Output()
		if err != nil {
			t.Fatalf("balsa %s: %v", args, err)
		}
		return string(out)
	}
	var flags []string
	help := output(append(slices.Clone(command), "--help")...)
	if _, list, ok := strings.Cut(help, "Flags:\n"); ok {
		for _, flag := range helpFlag.FindAllStringSubmatch(list, -1) {
			flags = append(flags, flag[1])
		}
	}
	if strings.Contains(help, "[command]") {
		completions := output(slices.Concat([]string{"__complete"}, command, []string{""})...)
		for _, sub := range helpCommand.FindAllStringSubmatch(completions, -1) {
			if sub[1] != "help" && sub[1] != "completion" { // these are cobra's
				flags = append(flags, commandFlags(t, append(slices.Clone(command), sub[1])...)...)
			}
		}
	}
	slices.Sort(flags)
	return slices.Compact(flags)
}
