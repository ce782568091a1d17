package drill

import (
	"os/exec"
	"regexp"
	"slices"
	"strings"

	"github.com/balsa-raft/balsa/internal/base/remedy"
	"github.com/balsa-raft/balsa/internal/diagnosis"
)

var (
	shellWord   = regexp.MustCompile(`(?:'[^']*'|[^\s'])+`)
	shellQuoted = regexp.MustCompile(`'[^']*'`)
	placeholder = regexp.MustCompile(`^[A-Z][A-Z-]+$`)
)

// commandsIn returns the commands in a text that start with these words. Each is in double quotes, or ends its line.
func commandsIn(text, words string) (lines []string) {
	pattern := regexp.MustCompile(`"(` + words + `[^"\n]*)"|(?m:^|  )(` + words + `.*)`)
	for _, m := range pattern.FindAllStringSubmatch(text, -1) {
		lines = append(lines, m[1]+m[2])
	}
	return lines
}

// commandIn returns the first of commandsIn, and fails if there is none.
func (d *drill) commandIn(text, words string) string {
	lines := commandsIn(text, words)
	if len(lines) == 0 {
		d.fail(adviceWorks, "the operator needs a command that starts with %q, but has only this: %s", words, text)
	}
	return lines[0]
}

// values has the arguments that replace each placeholder.
type values map[string][]string

// parse returns the arguments of a printed command.
func (d *drill) parse(line string, fill values) (args []string) {
	line, _, _ = strings.Cut(d.withRoot(line, hostRoot), "  #")
	if strings.ContainsAny(shellQuoted.ReplaceAllString(line, ""), "&;|<>()$`*?\"") {
		d.fail(adviceWorks, "a shell would misread the command %s", line)
	}
	for _, word := range shellWord.FindAllString(line, -1)[1:] {
		switch {
		case fill[word] != nil:
			args = append(args, fill[word]...)
		case placeholder.MatchString(word):
			d.fail(adviceWorks, "the operator has no value for %s in %s", word, line)
		default:
			args = append(args, strings.ReplaceAll(word, "'", ""))
		}
	}
	return args
}

// withRoot rewrites the paths that another process has reported, each of which starts with that process's link.
func (d *drill) withRoot(line, root string) string {
	link := regexp.MustCompile(regexp.QuoteMeta(d.disks.root+"/") + processLink.String())
	return link.ReplaceAllLiteralString(line, root+"/")
}

// runPrinted runs a command line as Balsa has printed it.
func (d *drill) runPrinted(h *host, line string) *process { return d.run(h, d.parse(line, nil)...) }

// runInShell runs a printed line that is not a command of Balsa.
func (d *drill) runInShell(h *host, line string) {
	d.logf("  %s$ %s", h, line)
	sh := exec.Command("/bin/sh", "-c", d.withRoot(line, h.dir))
	sh.Env = []string{"PATH=/usr/bin:/bin"}
	if !strings.Contains(sh.Args[2], "cd "+h.member()+" ") { // this shell is not simulated
		d.fail(adviceWorks, "the command is not for the data directory of %s", h)
	}
	if out, err := sh.CombinedOutput(); err != nil {
		d.fail(adviceWorks, "the command fails on %s: %v: %s", h, err, out)
	}
}

// withoutFlag removes a flag and its value.
func withoutFlag(args []string, flag string) []string {
	if i := slices.Index(args, flag); i >= 0 {
		return slices.Concat(args[:i], args[i+2:])
	}
	return args
}

// joinFlags returns a server's flags after the change that a step asks for, or nil if it has no URL to join.
func (d *drill) joinFlags(h *host, join remedy.Step) []string {
	if join.Endpoints == "" || placeholder.MatchString(join.Endpoints) {
		return nil
	}
	return append(withoutFlag(d.serverFlags(h), "--join"), d.flagsIn(join)...)
}

// flagsIn returns the words of a step whose command is flags.
func (d *drill) flagsIn(s remedy.Step) []string { return d.parse("balsa "+s.Command, nil) }

var eviction = regexp.MustCompile(`balsa members? (?:replace|remove) (\w+)|[Mm]ember (\w+) belongs to the old cluster`)

var discardsWhileWaiting = regexp.MustCompile(`"msg":"(waiting to|cannot) replace.*(move \S+ aside|Stop that).*`)

// checkedDiagnosis runs the doctor. It fails if any server or finding advises to remove or wipe a member that serves in
// production's quorum.
func (d *drill) checkedDiagnosis() diagnosis.Diagnosis {
	running := filter(d.members, isRunning) // one that systemd restarts meanwhile was rightly reported as down
	found := d.doctor()
	texts := []string{summarize(found)}
	for _, f := range found.Findings {
		texts = append(texts, f.Commands...)
	}
	for _, h := range d.hosts {
		if d.hasCurrentError(h) {
			texts = append(texts, h.exit)
		}
		if p := h.server; p != nil {
			unread := p.stderr.String()[p.adviceChecked:]
			texts, p.adviceChecked = append(texts, strings.Split(unread, "\n")...), p.adviceChecked+len(unread)
			if line := discardsWhileWaiting.FindString(unread); line != "" {
				d.fail(adviceWorks, "%s does not know whether there is a quorum, but advises: %s", h, line)
			}
		}
	}
	for _, h := range filter(running, func(h *host) bool { return h.intact && !h.corrupted && !d.mayFork() }) {
		id := h.memberID()
		isEvicted := func(m []string) bool { return m[1] == h.name || m[1]+m[2] == id }
		for _, text := range texts {
			if slices.ContainsFunc(eviction.FindAllStringSubmatch(text, -1), isEvicted) && d.read(h, false) != nil {
				d.fail(adviceWorks, "%s serves in the quorum, but the advice is to evict it: %s", h, text)
			}
		}
	}
	return found
}

var serverCommand = regexp.MustCompile(`(?m)^\s+balsa server .*`)

// checkServerCommands fails if a printed command would start a member without TLS or backups.
func (d *drill) checkServerCommands(p *process) {
	for _, command := range serverCommand.FindAllString(p.stdout.String(), -1) {
		dropsTLS := d.hasPeerTLS() && strings.Contains(command, " http://")
		if dropsTLS || d.Backup && !strings.Contains(command, "--backup-url") {
			d.fail(adviceWorks, "a printed command drops TLS or backups: %s", command)
		}
	}
}
