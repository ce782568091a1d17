package certs

import (
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
)

var errPassword = errors.New(`the key is encrypted: decrypt it with "openssl pkey -in KEY -out NEW"`)

// ParsePEM returns the PEM blocks in a file's content, parsed as Load does. An encrypted key is an error.
func ParsePEM(file []byte) ([]*pem.Block, error) {
	blocks, err := parsePEM(file)
	if slices.ContainsFunc(blocks, hasPassword) {
		err = errPassword
	}
	if err != nil {
		return nil, fmt.Errorf("certs: %w", err)
	}
	return blocks, nil
}

func hasPassword(block *pem.Block) bool {
	return block.Type == "ENCRYPTED PRIVATE KEY" || block.Headers["DEK-Info"] != ""
}
