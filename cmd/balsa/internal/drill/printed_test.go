package drill

import (
	"regexp"
	"slices"
	"strings"

	"github.com/balsa-raft/balsa/internal/diagnosis"
)

var (
	shellWord   = regexp.MustCompile(`(?:'[^']*'|[^\s'])+`)
	shellQuoted = regexp.MustCompile(`'[^']*'`)
)

// runPrinted runs a command line as Balsa has printed it.
func (d *drill) runPrinted(h *host, line string) *process {
	line, _, _ = strings.Cut(line, "  #")
	if strings.ContainsAny(shellQuoted.ReplaceAllString(line, ""), "&;|<>()$`*?\"") {
		d.fail(adviceWorks, "a shell would misread the command %s", line)
	}
	var args []string
	for _, word := range shellWord.FindAllString(line, -1)[1:] {
		args = append(args, strings.ReplaceAll(word, "'", ""))
	}
	return d.run(h, args...)
}

var eviction = regexp.MustCompile(`balsa members? (?:replace|remove) (\w+)|[Mm]ember (\w+) belongs to the old cluster`)

var discardsWhileWaiting = regexp.MustCompile(`"msg":"(waiting to|cannot) replace.*(move \S+ aside|Stop that).*`)

// checkAdvice fails if any server or finding advises to remove or wipe a member that serves in production's quorum.
func (d *drill) checkAdvice(found diagnosis.Diagnosis) {
	texts := []string{summarize(found)}
	for _, f := range found.Findings {
		texts = append(texts, f.Commands...)
	}
	for _, h := range d.hosts {
		if h.exit != "" && d.read(h, true) == nil {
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
	for _, h := range filter(d.members, func(h *host) bool { return h.intact && !h.corrupted && !d.mayFork() }) {
		id := h.memberID()
		isEvicted := func(m []string) bool { return m[1] == h.name || m[1]+m[2] == id }
		for _, text := range texts {
			if slices.ContainsFunc(eviction.FindAllStringSubmatch(text, -1), isEvicted) && d.read(h, false) != nil {
				d.fail(adviceWorks, "%s serves in the quorum, but the advice is to evict it: %s", h, text)
			}
		}
	}
}

var serverCommand = regexp.MustCompile(`(?m)^\s+balsa server .*`)

// checkServerCommands fails if a printed command would start a member without TLS or backups.
func (d *drill) checkServerCommands(p *process) {
	for _, command := range serverCommand.FindAllString(p.stdout.String(), -1) {
		if d.TLS && strings.Contains(command, " http://") || d.Backup && !strings.Contains(command, "--backup-url") {
			d.fail(adviceWorks, "a printed command drops TLS or backups: %s", command)
		}
	}
}
