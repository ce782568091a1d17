package archiveurl

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"filippo.io/age"

	"github.com/balsa-raft/balsa/internal/base/bounded"
	"github.com/balsa-raft/balsa/internal/textfile"
)

// HasPrivateKey reports whether text contains an age private key, and so must not be printed.
func HasPrivateKey(text string) bool {
	return strings.Contains(strings.ToUpper(text), "AGE-SECRET-KEY-")
}

// encrypter returns nil if there are no recipients. keys are their public keys, sorted.
func encrypter(keysOrFiles []string) (_ func(io.Writer) (io.WriteCloser, error), keys []string, _ error) {
	if len(keysOrFiles) == 0 {
		return nil, nil, nil
	}
	var all []age.Recipient
	for _, item := range keysOrFiles {
		recipients, err := readRecipients(item)
		if err != nil {
			return nil, nil, err
		}
		all = append(all, recipients...)
	}
	if _, err := age.Encrypt(io.Discard, all...); err != nil { // post-quantum and classic keys cannot be mixed
		return nil, nil, fmt.Errorf("invalid age recipients: %w", err)
	}
	for _, r := range all {
		keys = append(keys, fmt.Sprint(r)) // the public key
	}
	slices.Sort(keys)
	return func(w io.Writer) (io.WriteCloser, error) { return age.Encrypt(w, all...) }, slices.Compact(keys), nil
}

// PublicKeys returns the keys of Options.Recipients, as archive.Settings has them.
func PublicKeys(keysOrFiles []string) (string, error) {
	_, keys, err := encrypter(keysOrFiles)
	return strings.Join(keys, ","), err
}

// keyID returns a hash of sorted public keys, or "" for none.
func keyID(keys []string) string {
	if len(keys) == 0 {
		return ""
	}
	sum := sha256.Sum256([]byte(strings.Join(keys, "\n")))
	return hex.EncodeToString(sum[:8])
}

func readRecipients(item string) ([]age.Recipient, error) {
	const advice = `use a public key (age1...), as "age-keygen -y" prints it, or a file with one on each line`
	if HasPrivateKey(item) {
		return nil, errors.New("a recipient is a private key: " + advice)
	}
	if recipients, err := age.ParseRecipients(strings.NewReader(item)); err == nil {
		return recipients, nil
	}
	text, err := textfile.Read(item, bounded.KeyBytesMax)
	if err != nil {
		return nil, fmt.Errorf("a recipient is neither a valid key nor a readable file (%v): %s", err, advice)
	}
	recipients, err := age.ParseRecipients(trimLines(text))
	if err != nil { // err may quote the file
		return nil, fmt.Errorf("%s is not a file of age recipients: %s", item, advice)
	}
	return recipients, nil
}

// decrypter returns nil if there is no file.
func decrypter(file string) (func(io.Reader) (io.Reader, error), error) {
	if file == "" {
		return nil, nil
	}
	if HasPrivateKey(file) {
		return nil, errors.New("the identity is a private key: put it in a file, and pass the file's name")
	}
	text, err := textfile.Read(file, bounded.KeyBytesMax)
	if err != nil {
		return nil, fmt.Errorf("read the age identity file: %v", err)
	}
	identities, err := age.ParseIdentities(trimLines(text))
	if err != nil { // err may quote the file
		return nil, fmt.Errorf("%s is not an age identity file: use the output of age-keygen, without a passphrase",
			file)
	}
	return func(r io.Reader) (io.Reader, error) { return age.Decrypt(r, identities...) }, nil
}

// trimLines removes the blanks that editors add, and age rejects.
func trimLines(text []byte) io.Reader {
	var out bytes.Buffer
	for line := range bytes.Lines(text) {
		out.Write(bytes.TrimSpace(line))
		out.WriteByte('\n')
	}
	return &out
}
