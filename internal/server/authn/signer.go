package authn

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/balsa-raft/balsa/certs"
	"github.com/balsa-raft/balsa/internal/base/bounded"
)

// Signer is the token signing configuration. Without key files it uses the cluster's Keys.
type Signer struct {
	method       jwt.SigningMethod
	sign, verify any           // keys from files; without sign, this member can only verify tokens
	ttl          time.Duration // 0 selects the configured TTL
}

var (
	errNoTokenKey = errors.New("balsa: authentication was disabled during the login: try again")
	errVerifyOnly = errors.New("balsa: this member can verify tokens but not issue them: it has no priv-key")
)

func (s *Signer) UsesClusterKey() bool { return s.verify == nil }

// Options returns the options of a JWT signer that are in effect, except for its keys.
func (s *Signer) Options() map[string]string {
	if s.UsesClusterKey() {
		return nil
	}
	options := map[string]string{"sign-method": s.method.Alg()}
	if s.sign != nil {
		options["ttl"] = s.ttl.String()
	}
	return options
}

// KeyDigest identifies the key that verifies tokens, whatever the encoding of its file. It is nil for the cluster's
// key. Like a token, it lets its holder test guesses of a shared secret.
func (s *Signer) KeyDigest() []byte {
	if s.UsesClusterKey() {
		return nil
	}
	key, isSecret := s.verify.([]byte)
	if !isSecret {
		key, _ = x509.MarshalPKIXPublicKey(s.verify) // it supports every type that readKeys accepts
	}
	// Without the prefix, the digest of a long secret would be the very key that HMAC derives from it.
	sum := sha256.Sum256(append([]byte("balsa-token-key\x00"), key...))
	return sum[:]
}

// CheckAuthToken validates a value of Config.AuthToken.
func CheckAuthToken(option string) error {
	_, err := NewSigner(option)
	return err
}

// NewSigner parses etcd's --auth-token: "simple", or "jwt" with the signing method and key files, as in
// "jwt,sign-method=RS256,pub-key=FILE,priv-key=FILE,ttl=10m". Its errors do not quote what may be a secret.
func NewSigner(option string) (s Signer, err error) {
	kind, rest, _ := strings.Cut(option, ",")
	switch strings.TrimSpace(kind) {
	case "", "simple":
		if strings.TrimSpace(rest) != "" {
			return s, errors.New("simple tokens have no options: remove them, and set the lifetime with " +
				"--auth-token-ttl")
		}
		return Signer{method: jwt.SigningMethodHS256}, nil
	case "jwt":
	default:
		return s, errors.New("unknown token type: use simple or jwt")
	}
	given := map[string]string{}
	for i, item := range strings.Split(rest, ",") {
		name, value, ok := strings.Cut(strings.TrimSpace(item), "=")
		if !ok || !slices.Contains([]string{"sign-method", "pub-key", "priv-key", "ttl"}, name) {
			return s, fmt.Errorf("option %d is unknown: use sign-method=, pub-key=, priv-key= or ttl=", i+1)
		}
		if _, twice := given[name]; twice {
			return s, fmt.Errorf("%s is given twice: write each option once", name)
		}
		given[name] = value
	}
	if s.method = jwt.GetSigningMethod(given["sign-method"]); s.method == nil || s.method.Alg() == "none" {
		return s, fmt.Errorf("unknown sign-method=%s: use one such as RS256, ES256, EdDSA or HS256",
			given["sign-method"])
	}
	s.ttl = 5 * time.Minute
	if ttl := given["ttl"]; ttl != "" {
		if s.ttl, err = time.ParseDuration(ttl); err != nil || s.ttl <= 0 {
			return s, fmt.Errorf("ttl=%s is not a positive duration: write it with a unit, as in 10m", ttl)
		}
	}
	return s, s.readKeys(given["priv-key"], given["pub-key"])
}

// publicKey is implemented by all public keys of the standard library: see crypto.PublicKey.
type publicKey interface{ Equal(crypto.PublicKey) bool }

// readKeys reads the key files. One is enough: a member without the private key verifies tokens but cannot issue them.
func (s *Signer) readKeys(privateFile, publicFile string) error {
	var private, public []byte
	var err error
	if privateFile != "" {
		if private, err = bounded.ReadFile(privateFile, bounded.KeyBytesMax); err != nil {
			return fmt.Errorf("cannot read the file in priv-key (%w): give the path of a file, not the key itself",
				errors.Unwrap(err)) // without the path, unless such a file exists
		}
	}
	if publicFile != "" {
		if public, err = bounded.ReadFile(publicFile, bounded.KeyBytesMax); err != nil {
			return fmt.Errorf("pub-key: %w", err)
		}
	}
	if _, shared := s.method.(*jwt.SigningMethodHMAC); shared {
		if len(private) == 0 {
			return fmt.Errorf("sign-method=%s needs priv-key=FILE, with the key that all members share", s.method.Alg())
		}
		s.sign, s.verify = private, private
		return nil
	}
	if len(private)+len(public) == 0 {
		return fmt.Errorf("sign-method=%s needs priv-key=FILE, or pub-key=FILE to only verify tokens", s.method.Alg())
	}
	if len(private) > 0 {
		key, err := firstKey(private, s.parsePrivate)
		if err != nil {
			return fmt.Errorf("priv-key %s: %w", privateFile, err)
		}
		s.sign, s.verify = key, key.Public()
	}
	if len(public) > 0 {
		key, err := firstKey(public, s.parsePublic)
		if err != nil {
			return fmt.Errorf("pub-key %s: %w", publicFile, err)
		}
		if s.verify != nil && !key.(publicKey).Equal(s.verify) {
			return fmt.Errorf("%s and %s are not a key pair", privateFile, publicFile)
		}
		s.verify = key
	}
	return nil
}

// firstKey returns the first PEM block that parse accepts. Parameters or certificates may precede it.
func firstKey[K any](file []byte, parse func([]byte) (K, error)) (key K, err error) {
	blocks, err := certs.ParsePEM(file)
	if err != nil {
		return key, err
	}
	err = errors.New("no PEM-encoded key found")
	for _, block := range blocks {
		if key, err = parse(pem.EncodeToMemory(block)); err == nil {
			break
		}
	}
	return key, err
}

func (s *Signer) parsePrivate(block []byte) (crypto.Signer, error) {
	switch s.method.(type) {
	case *jwt.SigningMethodECDSA:
		return asSigner[*ecdsa.PrivateKey](jwt.ParseECPrivateKeyFromPEM(block))
	case *jwt.SigningMethodEd25519:
		key, err := jwt.ParseEdPrivateKeyFromPEM(block)
		if err != nil {
			return nil, err
		}
		return key.(ed25519.PrivateKey), nil
	}
	return asSigner[*rsa.PrivateKey](jwt.ParseRSAPrivateKeyFromPEM(block))
}

// asSigner avoids wrapping a nil pointer in a non-nil interface.
func asSigner[K crypto.Signer](key K, err error) (crypto.Signer, error) {
	if err != nil {
		return nil, err
	}
	return key, nil
}

func (s *Signer) parsePublic(block []byte) (crypto.PublicKey, error) {
	switch s.method.(type) {
	case *jwt.SigningMethodECDSA:
		return jwt.ParseECPublicKeyFromPEM(block)
	case *jwt.SigningMethodEd25519:
		return jwt.ParseEdPublicKeyFromPEM(block)
	}
	return jwt.ParseRSAPublicKeyFromPEM(block)
}
