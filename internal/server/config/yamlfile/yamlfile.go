// Package yamlfile reads all documents of a YAML or JSON file that a person has written.
package yamlfile

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/balsa-raft/balsa/internal/server/config/textfile"
	"go.yaml.in/yaml/v3"
)

// Documents decodes each document into a T. An unknown field is an error. Each error names a line.
func Documents[T any](text []byte) ([]T, error) {
	if json.Valid(text) { // the YAML parser does not support JSON's \/ escape
		text = []byte(strings.NewReplacer(`\\`, `\\`, `\/`, `/`).Replace(string(text)))
	}
	all, err := decode[T](text)
	if err == nil {
		return all, nil
	}
	if invalid := textfile.Check(text); invalid != nil {
		return nil, invalid
	}
	return nil, fmt.Errorf("%w; correct the file near that line", withLine[T](err, text))
}

func decode[T any](text []byte) (all []T, _ error) {
	decoder := yaml.NewDecoder(bytes.NewReader(text))
	decoder.KnownFields(true)
	for {
		var document T
		switch err := decoder.Decode(&document); {
		case errors.Is(err, io.EOF):
			return all, nil
		case err != nil:
			return nil, err
		}
		all = append(all, document)
	}
}
