package rehearsal

import (
	"crypto/sha256"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/certs"
	"github.com/balsa-raft/balsa/internal/base/bounded"
	"github.com/balsa-raft/balsa/internal/diagnosis"
)

// NotSet is the shared value of a setting that is empty.
const NotSet = diagnosis.NotSet

// Trust describes whom this side admits, by flag name, in a form that is equal for files and lists with equal effect.
// It omits an invalid file, which other checks report. It also omits a rule for peers that does not admit this member:
// each member then has its own, which lists only the others, and the handshakes test it.
func (s Side) Trust(now time.Time) map[string]string {
	if s.name == "" {
		return nil
	}
	trust, c := map[string]string{}, s.files
	add := func(flag, value string, admitsSelf bool) {
		if value != "" && (s.name == "client" || value == NotSet || admitsSelf) {
			trust[flag] = value
		}
	}
	add(strings.TrimPrefix(s.name+"-trusted-ca-file", "client-"), s.describeCAs(now), s.isIssuedByItsCAs())
	add(s.name+"-crl-file", describeCRL(c.CRL), true)
	add(s.name+"-cert-allowed-cn", DescribeSet(c.CommonNames),
		len(s.chain) > 0 && slices.Contains(c.CommonNames, s.chain[0].Subject.CommonName))
	add(s.name+"-cert-allowed-hostname", DescribeSet(canonicalHosts(c.HostNames)),
		slices.ContainsFunc(c.HostNames, s.covers))
	return trust
}

// describeCAs identifies a CA by its name and key, so that a renewed certificate is equal to its predecessor.
func (s Side) describeCAs(now time.Time) string {
	if s.files.CA == "" {
		return NotSet
	}
	var all []string
	for _, c := range s.cas {
		signs := func(ca *x509.Certificate) bool { return ca != c && c.CheckSignatureFrom(ca) == nil }
		isBundledLeaf := !c.IsCA && slices.ContainsFunc(s.cas, signs)
		if !isBundledLeaf && !now.After(c.NotAfter) {
			all = append(all, string(c.RawSubject)+string(c.RawSubjectPublicKeyInfo))
		}
	}
	if len(all) == 0 {
		return ""
	}
	return fingerprint("CA", all)
}

// describeCRL identifies the revoked certificates, because a CA reissues the same list with new dates.
func describeCRL(path string) string {
	if path == "" {
		return "empty"
	}
	file, err := bounded.ReadFile(path, bounded.CertificateBytesMax)
	if err != nil {
		return ""
	}
	blocks, _ := certs.ParsePEM(file) // an invalid file fails as DER too
	if len(blocks) == 0 {
		blocks = []*pem.Block{{Bytes: file}}
	}
	var all []string
	for _, block := range blocks {
		list, err := x509.ParseRevocationList(block.Bytes)
		if err != nil {
			return ""
		}
		issuer := list.Issuer.String()
		for _, entry := range list.RevokedCertificateEntries {
			all = append(all, issuer+" "+entry.SerialNumber.String())
		}
	}
	if len(all) == 0 {
		return "empty"
	}
	return fingerprint("revocation", all)
}

func canonicalHosts(names []string) (all []string) {
	for _, name := range names {
		if ip, err := netip.ParseAddr(strings.Trim(name, "[]")); err == nil {
			name = ip.Unmap().String()
		}
		all = append(all, strings.ToLower(strings.TrimSuffix(name, ".")))
	}
	return all
}

// DescribeSet does not list the names, because a common name is also the name of a user.
func DescribeSet(names []string) string {
	if len(names) == 0 {
		return NotSet
	}
	return fingerprint("name", names)
}

// fingerprint ignores order and duplicates. Other releases compare its result as text, so that must not change.
func fingerprint(noun string, items []string) string {
	items = slices.Compact(slices.Sorted(slices.Values(items)))
	if len(items) != 1 {
		noun += "s"
	}
	sum := sha256.Sum256(fmt.Appendf(nil, "%x", items))
	return fmt.Sprintf("%d %s with fingerprint %x", len(items), noun, sum[:6])
}
