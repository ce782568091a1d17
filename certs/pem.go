package certs

import (
	"bytes"
	"encoding/pem"
	"fmt"
	"strings"
)

// plainText undoes re-encoding by editors. PEM is ASCII, so removing byte order marks and zeros also decodes UTF-16.
var plainText = strings.NewReplacer("\ufeff", "", "\xff\xfe", "", "\xfe\xff", "", "\x00", "")

// plainLines normalizes line endings, and separates two files that were concatenated without a newline.
var plainLines = strings.NewReplacer("\r\n", "\n", "\r", "\n", "----------BEGIN ", "-----\n-----BEGIN ")

// parsePEM returns the blocks of a file, and ignores the text between them. A malformed block is an error: pem.Decode
// would skip it, and silently drop a CA or a CRL.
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

// encodePEM re-encodes blocks for crypto/tls.
func encodePEM(blocks []*pem.Block) []byte {
	var b bytes.Buffer
	for _, block := range blocks {
		b.Write(pem.EncodeToMemory(block))
	}
	return b.Bytes()
}
