package surveyor

import (
	"testing"

	"github.com/balsa-raft/balsa/internal/diagnosis"
)

func TestCommandsKeepTLSAndAuthentication(t *testing.T) {
	for _, c := range []struct {
		url      string
		listener diagnosis.Listener
		hasAuth  bool
		want     string
	}{
		{"http://a:1", diagnosis.Listener{Plaintext: true}, false, ""},
		{"https://a:1", diagnosis.Listener{Peer: true, ClientCert: true}, true, " --cacert CA-FILE --user USER"},
		{"https://a:1", diagnosis.Listener{ClientCert: true}, false,
			" --cacert CA-FILE --cert CERT-FILE --key KEY-FILE"},
	} {
		got := connectionFlags(c.url, []diagnosis.Listener{c.listener}, c.hasAuth)
		if got != "--endpoints "+c.url+c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
