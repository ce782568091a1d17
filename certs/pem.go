package certs

import (
	"bytes"
	"encoding/pem"
	"fmt"
	"strings"
)

// plainText undoes what editors do to PEM. That is ASCII, so without marks of byte order and zeros UTF-16 is, too.
var plainText = strings.NewReplacer("\ufeff", "", "\xff\xfe", "", "\xfe\xff", "", "\x00", "")

// plainLines also parts two files that were put together without a line end between them.
var plainLines = strings.NewReplacer("\r\n", "\n", "\r", "\n", "----------BEGIN ", "-----\n-----BEGIN ")

// parsePEM returns the blocks of a file, and ignores the text between them. A block that cannot be read is an error.
// pem.Decode would skip it, and with it a CA, or a list of revoked certificates.
func parsePEM(file []byte) (blocks []*pem.Block, err error) {
	var text []byte // of the current block
	startLine, n := 0, 0
	for line := range strings.Lines(plainLines.Replace(plainText.Replace(string(file)))) {
		n++
		line = strings.TrimSpace(line)
		if strings.HasPrefix(line, "-----BEGIN") {
			if startLine != 0 {
				break
			}
			startLine, text = n, nil
		}
		if startLine == 0 {
			continue
		}
		text = append(append(text, line...), '\n')
		if strings.HasPrefix(line, "-----END") {
			block, _ := pem.Decode(text)
			if block == nil {
				break
			}
			blocks, startLine = append(blocks, block), 0
		}
	}
	if startLine != 0 {
		return nil, fmt.Errorf("the PEM block at line %d is truncated or corrupt", startLine)
	}
	return blocks, nil
}

// encodePEM writes blocks as crypto/tls wants them.
func encodePEM(blocks []*pem.Block) []byte {
	var b bytes.Buffer
	for _, block := range blocks {
		b.Write(pem.EncodeToMemory(block))
	}
	return b.Bytes()
}
