package instance

import (
	"encoding/base64"
	"fmt"
	"strings"
	"testing"

	"golang.org/x/crypto/bcrypt"

	"github.com/balsa-raft/balsa/internal/server/audit"
	"github.com/balsa-raft/balsa/internal/server/settings"
	"github.com/balsa-raft/balsa/internal/store/auth"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// bcrypt gives all of these the same hash.
var emptyPasswords = []string{"", "\x00", strings.Repeat("\x00", 72) + "x"}

func hashOf(t *testing.T, password string) []byte {
	hash, err := bcrypt.GenerateFromPassword([]byte(password), settings.BcryptCostMin)
	if err != nil {
		t.Fatal(err)
	}
	return hash
}

// TestEmptyPasswords: no request sets one, and a rejected request leaves the password as it was.
func TestEmptyPasswords(t *testing.T) { simulate(t, testEmptyPasswords) }

func testEmptyPasswords(t *testing.T) {
	s := start(t, nil)
	c, root, _ := s.withUsers(t)
	hashed := func(password string) string {
		return fmt.Sprintf("hashedPassword:%q", base64.StdEncoding.EncodeToString(hashOf(t, password)))
	}
	const accepted, rejected = false, true
	for _, test := range []struct {
		method, user, fields string
		isRejected           bool
		want                 string
	}{
		{"UserChangePassword", "ann", "", rejected, `["a"]`},
		{"UserChangePassword", "ann", hashed(""), rejected, `["a"]`},
		{"UserChangePassword", "ann", hashed("h"), accepted, `["h"]`},
		{"UserChangePassword", "ann", `password:"a" ` + hashed("h"), accepted, `["a"]`},
		{"UserAdd", "bob", "", rejected, `[]`},
		{"UserAdd", "bob", `password:"\x00"`, rejected, `[]`},
		{"UserAdd", "bob", hashed(""), rejected, `[]`},
		{"UserAdd", "cat", hashed("h"), accepted, `["h"]`},
		{"UserAdd", "dan", "options:{no_password:true}", accepted, `[]`},
		{"UserChangePassword", "dan", "", accepted, `[]`},
		{"UserChangePassword", "dan", `password:"a"`, accepted, `[]`},
	} {
		want := "header"
		if test.isRejected {
			want = "InvalidArgument: balsa: the password is empty"
		}
		got := c.call(test.method, fmt.Sprintf("name:%q %s", test.user, test.fields), "token", root)
		if !strings.HasPrefix(got, want) {
			t.Errorf("%+v: got %s", test, got)
		}
		if got := fmt.Sprintf("%q", c.logsInWith(test.user, "", "a", "h")); got != test.want {
			t.Errorf("%+v: logins with %s", test, got)
		}
	}
}

// TestUsersOfCertificates: a client without the option NoPassword adds them with empty passwords, and sends those again
// with each update.
func TestUsersOfCertificates(t *testing.T) { simulate(t, testUsersOfCertificates) }

func testUsersOfCertificates(t *testing.T) {
	s := start(t, func(c *Config) { c.ClientCertAuth = true })
	root, anonymous := s.withCertificate(t, "root"), caller{t, s.conn}
	migrated := auth.Change{Op: auth.UserAdd, User: "ann", Hash: hashOf(t, "")}
	if _, err := s.node.Node.Propose(t.Context(), kv.Command{Auth: &migrated}); err != nil {
		t.Fatal(err)
	}
	root.mustCall("UserAdd", `name:"root"`)
	root.mustCall("UserGrantRole", `user:"root" role:"root"`)
	root.mustCall("AuthEnable", "")
	root.mustCall("UserChangePassword", `name:"root"`)
	root.mustCall("Put", `key:"k"`)
	root.mustCall("UserChangePassword", `name:"ann"`)
	for _, user := range []string{"root", "ann"} {
		if got := anonymous.logsInWith(user, append([]string{"a"}, emptyPasswords...)...); got != nil {
			t.Errorf("%s logs in with %q", user, got)
		}
	}

	root.mustCall("UserChangePassword", `name:"ann" password:"a"`)
	expectText(t, root.call("UserChangePassword", `name:"ann"`), "the password is empty")
	if got := anonymous.logsInWith("ann", "", "a"); len(got) != 1 || got[0] != "a" {
		t.Errorf("ann logs in with %q", got)
	}
}

// logsInWith returns those of the passwords that are accepted.
func (c caller) logsInWith(user string, passwords ...string) (accepted []string) {
	for _, password := range passwords {
		got := c.call("Authenticate", fmt.Sprintf("name:%q password:%q", user, password))
		if !strings.Contains(got, "authentication failed") {
			accepted = append(accepted, password)
		}
	}
	return accepted
}

// TestCostlyHashIsRejected: checking that it is not of the empty password would take days, and so would a login.
func TestCostlyHashIsRejected(t *testing.T) { simulate(t, testCostlyHashIsRejected) }

func testCostlyHashIsRejected(t *testing.T) {
	c, root, _ := start(t, nil).withUsers(t)
	hash := base64.StdEncoding.EncodeToString([]byte("$2a$31$" + strings.Repeat("a", 53)))
	for method, user := range map[string]string{"UserAdd": "bob", "UserChangePassword": "ann"} {
		got := c.call(method, fmt.Sprintf("name:%q hashedPassword:%q", user, hash), "token", root)
		expectText(t, got, "bcrypt cost 31, and the limit is 16")
	}
}

// TestStoredEmptyPasswords: the entries of etcd and of older releases still apply, but open nothing.
func TestStoredEmptyPasswords(t *testing.T) { simulate(t, testStoredEmptyPasswords) }

func testStoredEmptyPasswords(t *testing.T) {
	s := start(t, nil)
	c := caller{t, s.conn}
	c.mustCall("UserAdd", `name:"root" password:"r"`)
	c.mustCall("UserGrantRole", `user:"root" role:"root"`)
	store := func(change auth.Change) {
		if _, err := s.node.Node.Propose(t.Context(), kv.Command{Auth: &change}); err != nil {
			t.Fatal(err)
		}
	}
	store(auth.Change{Op: auth.UserAdd, User: "ann", Hash: hashOf(t, "")})
	if ann, _ := s.Store.Auth().User("ann"); ann.Hash == nil {
		t.Fatal("the entry was not applied")
	}
	for _, hash := range [][]byte{hashOf(t, ""), nil} {
		store(auth.Change{Op: auth.UserChangePassword, User: auth.Root, Hash: hash})
		if got := c.call("AuthEnable", ""); !strings.Contains(got, "the password of root is empty") {
			t.Fatalf("with the hash %q: %s", hash, got)
		}
	}
	c.mustCall("UserChangePassword", `name:"root" password:"r"`)
	c.mustCall("AuthEnable", "")
	if got := c.logsInWith("ann", emptyPasswords...); got != nil {
		t.Errorf("logins with %q", got)
	}
}

// TestUnknownNamesAreNotLogged: a name that is no user's may hold a password.
func TestUnknownNamesAreNotLogged(t *testing.T) { simulate(t, testUnknownNamesAreNotLogged) }

func testUnknownNamesAreNotLogged(t *testing.T) {
	s, end := startAudited(t, audit.KindAll)
	c, root, ann := s.withUsers(t)
	for _, method := range []string{"Authenticate", "UserChangePassword"} {
		c.call(method, `name:"root:s3cr3t" password:"p"`, "token", root)
	}
	for _, method := range []string{"UserGet", "UserDelete", "UserRevokeRole"} {
		c.call(method, `name:"root:s3cr3t"`, "token", root)
	}
	c.call("UserGrantRole", `user:"root:s3cr3t" role:"root"`, "token", root)
	c.call("UserAdd", `name:"root:s3cr3t" password:"p"`, "token", ann)
	c.mustCall("UserDelete", `name:"ann"`, "token", root)
	got := end()
	if strings.Contains(got, "s3cr3t") || strings.Count(got, `"about":"(unknown)"`) != 7 ||
		!strings.Contains(got, `"method":"UserDelete","about":"ann"`) {
		t.Error(got)
	}
}
