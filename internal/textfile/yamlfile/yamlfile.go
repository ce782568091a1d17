// Package yamlfile reads all documents of a YAML or JSON file that a person has written. Its memory is bounded, also
// for a wrong file.
package yamlfile

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/balsa-raft/balsa/internal/textfile"
	"go.yaml.in/yaml/v3"
)

// Documents returns the node of each document. An error in the syntax names its line.
func Documents(text []byte) ([]*yaml.Node, error) {
	if err := checkSeparators(text); err != nil {
		return nil, err
	}
	if json.Valid(text) { // the YAML parser does not support JSON's \/ escape
		text = []byte(strings.NewReplacer(`\\`, `\\`, `\/`, `/`).Replace(string(text)))
	}
	all, err := parse(text)
	if err == nil {
		return all, checkAliases(all)
	}
	if invalid := textfile.Check(text); invalid != nil {
		return nil, invalid
	}
	return nil, withAdvice(withLine(err, text))
}

func withAdvice(err error) error { return fmt.Errorf("%w; correct the file near that line", err) }

func parse(text []byte) (all []*yaml.Node, _ error) {
	decoder := yaml.NewDecoder(bytes.NewReader(text))
	for {
		document := new(yaml.Node)
		switch err := decoder.Decode(document); {
		case errors.Is(err, io.EOF):
			return all, nil
		case err != nil:
			return nil, err
		}
		all = append(all, document)
	}
}
