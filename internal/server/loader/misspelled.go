package loader

import (
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/balsa-raft/balsa/internal/base/lazyregexp"
	"github.com/balsa-raft/balsa/internal/base/suggest"
)

// An unknown key or variable is ignored, as in etcd, unless it seems to be meant as a protective setting.

// unknownName is a key or a variable that is not a setting.
type unknownName struct {
	name string // as a flag would be spelled
	sourcedValue
	// mayBeForeign means that other programs use such names too, as with ETCD_CACERT. Only a close match counts then.
	mayBeForeign bool
	// isInTLSSection means that protection was meant, whatever the name is. The value is "" if it has nested keys.
	isInTLSSection bool
}

// otherNames are names for protective settings from etcd before 3.4, from the sections of its file, and from other
// servers.
var otherNames = map[string]string{
	"trusted-ca-file": "ca-file trusted-ca client-ca client-ca-file client-trusted-ca-file tls-ca-file " +
		"trusted-ca-cert trusted-ca-path",
	"peer-trusted-ca-file":         "peer-ca peer-ca-file peer-trusted-ca peer-trusted-ca-cert peer-trusted-ca-path",
	"client-cert-auth":             "cert-auth client-auth client-certificate-auth require-client-cert",
	"peer-client-cert-auth":        "peer-cert-auth peer-client-auth",
	"client-cert-allowed-cn":       "allowed-cn cert-allowed-cn client-allowed-cn",
	"client-cert-allowed-hostname": "allowed-hostname cert-allowed-hostname client-allowed-hostname",
	"peer-cert-allowed-cn":         "peer-allowed-cn peer-client-cert-allowed-cn",
	"peer-cert-allowed-hostname":   "peer-allowed-hostname peer-client-cert-allowed-hostname",
	"tls-min-version":              "min-tls-version tls-minimum-version",
	"host-whitelist":               "host-allowlist allowed-hosts",
	"audit-log":                    "audit-log-file audit-log-path",
}

// distinctiveWords identify a setting whatever else the name has. Of each pair the first is the client's.
var distinctiveWords = []struct {
	word     func() *regexp.Regexp
	settings [2]string
}{
	{lazyregexp.New(`crl`), [2]string{"client-crl-file", "peer-crl-file"}},
	{lazyregexp.New(`trust(ed)?-?ca`), [2]string{"trusted-ca-file", "peer-trusted-ca-file"}},
	{lazyregexp.New(`cert(ificate)?s?-?auth(n|entication)?\b|(verify|require)-?client|` +
		`(client|peer)-?(certs?-?)?(auth(n|entication)?|verify|verification|required?)(-enabled?)?$`),
		[2]string{"client-cert-auth", "peer-client-cert-auth"}},
	{lazyregexp.New(`allowed-?cn`), [2]string{"client-cert-allowed-cn", "peer-cert-allowed-cn"}},
	{lazyregexp.New(`c[iy]pher`), [2]string{"cipher-suites", "cipher-suites"}},
	{lazyregexp.New(`^(backups?-?)?(age-)?recipient`), [2]string{"backup-recipients", "backup-recipients"}},
}

// securityWords show that protection was meant, though not which.
var securityWords = lazyregexp.New(`\b(cas?|m?tls|ssl|cors|jwt|auth|authentication|cacerts?|certs?)\b|` +
	`certificate|cert-?file|key-?file|secur|encrypt|recipient|audit|allowed|(white|allow)-?list|trusted|revo[ck]`)

// loginWords show that clients were meant to log in. BALSA_PASSWORD_FILE is left to a wrapper that sets BALSA_PASSWORD.
var loginWords = lazyregexp.New(`passw(or)?d$|(root|admin)-?pass|\b(rbac|acls?|login)\b|anonymous|allow-?none`)

// permissiveWords are in the names that protect when they are off.
var permissiveWords = lazyregexp.New(`anonymous|allow-?none`)

var separators = lazyregexp.New(`[^a-z0-9]`)

func withoutSeparators(name string) string { return separators().ReplaceAllString(name, "") }

// MeantProtection returns the protective setting that an unknown name stands for, or "".
func MeantProtection(name string) string {
	known := map[string]string{} // by spelling
	for _, setting := range slices.Concat(settingNames(), slices.Collect(maps.Keys(etcdFlags))) {
		known[withoutSeparators(setting)] = setting
		for other := range strings.FieldsSeq(otherNames[setting]) {
			known[withoutSeparators(other)] = setting
		}
	}
	given := withoutSeparators(strings.TrimPrefix(name, "experimental-"))
	distanceMax := min(2, (len(given)+1)/5) // or ETCD_CFG_FILE would pass for ETCD_CA_FILE
	if meant := known[suggest.Nearest(given, slices.Sorted(maps.Keys(known)), distanceMax)]; isProtective(meant) {
		return meant
	}
	for _, d := range distinctiveWords {
		switch {
		case !d.word().MatchString(name):
		case strings.Contains(name, "peer"):
			return d.settings[1]
		default:
			return d.settings[0]
		}
	}
	return ""
}

// ownCertificate matches the settings that clients of etcd have too, as ETCD_CERTFILE. Without them a TLS listener
// fails anyway.
var ownCertificate = lazyregexp.New(`(cert|key)-file$`)

// checkUnknown returns an error if ignoring the name would drop protection. values are the settings in use.
func (u unknownName) checkUnknown(values map[string]sourcedValue) error {
	meant := MeantProtection(u.name)
	if meant == "" || u.isInTLSSection && u.value == "" {
		return u.checkWords()
	}
	s := All[slices.IndexFunc(All, func(s Setting) bool { return s.Name == meant })]
	isRedundant := s.isDefault(u.value) || unquoted(u.value) == unquoted(values[meant].value)
	if isRedundant || u.mayBeForeign && ownCertificate().MatchString(meant) {
		return nil
	}
	if u.origin == fromEnvironment {
		meant = variableLike(u.where, meant)
	}
	return misspelled(u.where, meant)
}

// checkWords is checkUnknown for a name that resembles no setting.
func (u unknownName) checkWords() error {
	asBool, _ := ParseBool(u.value)
	isOff := u.value == "" || asBool == strconv.FormatBool(permissiveWords().MatchString(u.name))
	switch {
	case u.isInTLSSection:
		return Invalid(`%s is not a known TLS setting: use a name from "balsa server --help", or remove it`, u.where)
	case isOff || u.mayBeForeign:
	case loginWords().MatchString(u.name):
		return Invalid(`%s is not a known setting, and no setting makes clients log in: remove it, and use `+
			`"balsa user add" and "balsa auth enable"`, u.where)
	case securityWords().MatchString(u.name):
		return Invalid(`%s is not a known setting, and seems to be meant as protection: use a name from `+
			`"balsa server --help", or remove it`, u.where)
	}
	return nil
}

// checkUnknownNames rejects the unknown names that would drop protection, and warns of the others.
func (r *Draft) checkUnknownNames(names []unknownName) {
	for _, u := range names {
		lost, err := checkMisspelling(u.name, u.where, u.origin)
		r.lostLimits = append(r.lostLimits, lost...)
		if dropped := u.checkUnknown(r.values); dropped != nil && !r.in.Offline {
			err = dropped
		}
		r.fail(err)
		if err == nil {
			r.warnings = append(r.warnings, u.where+" is not a known setting"+u.suggestion()+": ignored")
		}
	}
}

func (u unknownName) suggestion() string {
	meant := meantSetting(u.name)
	switch {
	case meant == "":
		return ""
	case u.origin == fromEnvironment:
		meant = variableLike(u.where, meant)
	}
	return " (did you mean " + meant + "?)"
}

// variableLike returns the variable for a setting, with the prefix that another variable has or misspells.
func variableLike(variable, setting string) string {
	return meantPrefix(variable) + "_" + strings.ToUpper(strings.ReplaceAll(setting, "-", "_"))
}

// meantPrefix returns ETCD or BALSA if the variable starts with that word, in any case and with up to one typo.
func meantPrefix(variable string) string {
	prefix, _, _ := strings.Cut(variable, "_")
	return suggest.Nearest(strings.ToUpper(prefix), []string{"ETCD", "BALSA"}, 1)
}
