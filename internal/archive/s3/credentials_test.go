package s3

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"
)

// assumedRole expires an hour after the start of simulated time.
const assumedRole = `<AssumeRoleWithWebIdentityResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/">
<AssumeRoleWithWebIdentityResult><Credentials><AccessKeyId>id</AccessKeyId><SecretAccessKey>key</SecretAccessKey>
<Expiration>2000-01-01T01:00:00Z</Expiration></Credentials></AssumeRoleWithWebIdentityResult>
</AssumeRoleWithWebIdentityResponse>`

func setWebIdentity(t *testing.T) {
	setCredentialsFile(t, "")
	t.Setenv("AWS_WEB_IDENTITY_TOKEN_FILE", writeFile(t, "token"))
}

func TestFailedRefreshKeepsValidCredentials(t *testing.T) {
	setWebIdentity(t)
	t.Setenv("AWS_REGION", "r")
	for _, failure := range (script{respond(500, ""), hang}) {
		onlyS3 := func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodPost {
				failure(w, r)
			} else {
				respond(200, object)(w, r)
			}
		}
		withMock(t, mockURL+"&credentials=iam", script{respond(200, assumedRole), onlyS3}, func(t *testing.T, m *mock) {
			succeedsWithin(t, 0, get, m)
			time.Sleep(50 * time.Minute)
			succeedsWithin(t, 6*time.Second, get, m)
			succeedsWithin(t, 0, get, m)
			methods := strings.Join(m.seen(func(r *http.Request) string { return r.Method }), " ")
			if methods != "POST GET POST GET GET" {
				t.Errorf("requests: %s", methods)
			}
			time.Sleep(10 * time.Minute)
			if get(t.Context(), m.retrying) == nil {
				t.Error("expired credentials were used")
			}
		})
	}
}

func TestSTSEndpoint(t *testing.T) {
	for _, c := range []struct {
		region, endpoint string
		want             []string // all but the last fail
	}{
		{"", "", []string{"sts.r.amazonaws.com"}},
		{"", "", []string{"sts.r.amazonaws.com", "sts.amazonaws.com"}},
		{"own", "", []string{"sts.own.amazonaws.com"}},
		{"own", "http://sts.test", []string{"sts.test"}},
	} {
		setWebIdentity(t)
		t.Setenv("AWS_REGION", c.region)
		t.Setenv("AWS_ENDPOINT_URL_STS", c.endpoint)
		s := slices.Repeat(script{respond(403, "")}, len(c.want)-1)
		s = append(s, respond(200, assumedRole), respond(200, object))
		withMock(t, mockURL+"&credentials=iam", s, func(t *testing.T, m *mock) {
			err := get(t.Context(), m.direct)
			hosts := m.seen(func(r *http.Request) string { return r.Host })
			if err != nil || !slices.Equal(hosts[:len(hosts)-1], c.want) {
				t.Errorf("%+v: requests to %q: %v", c, hosts, err)
			}
		})
	}
}

func TestSTSHasAnotherCAThanTheStore(t *testing.T) {
	setWebIdentity(t)
	sts, store := httptest.NewTLSServer(respond(200, assumedRole)), httptest.NewServer(respond(200, object))
	defer sts.Close()
	defer store.Close()
	bundle := func(der []byte) string {
		return writeFile(t, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})))
	}
	public, private, _ := ed25519.GenerateKey(nil)
	other, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{}, &x509.Certificate{}, public, private)
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv("AWS_ENDPOINT_URL_STS", sts.URL)
	t.Setenv("AWS_CA_BUNDLE", bundle(sts.Certificate().Raw))
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		if address != sts.Listener.Addr().String() && address != store.Listener.Addr().String() {
			return nil, errors.New("unexpected address " + address)
		}
		return new(net.Dialer).DialContext(ctx, network, address)
	}
	a, err := openURL("s3://bucket?region=r&credentials=iam&endpoint="+store.URL+"&ca-bundle="+bundle(other),
		Options{Dial: dial})
	if err == nil {
		err = get(t.Context(), a.Store)
	}
	if err != nil {
		t.Error(err)
	}
}
