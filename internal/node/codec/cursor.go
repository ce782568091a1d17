package codec

import (
	"bytes"
	"encoding/json"
)

// cursor walks over JSON that encoding/json has written or accepted, so it validates nothing. A json.Decoder would
// allocate for each token.
type cursor struct {
	b []byte
	i int
}

// peek skips white space, and returns the next byte.
func (c *cursor) peek() byte {
	for c.b[c.i] <= ' ' {
		c.i++
	}
	return c.b[c.i]
}

// more moves to the next member of an object or an array, from its opening bracket or from the end of a member. If
// there is none, it moves past the closing bracket.
func (c *cursor) more() bool {
	separator := c.peek()
	c.i++
	if separator == '{' || separator == '[' {
		separator = c.peek()
		if separator == '}' || separator == ']' {
			c.i++
			return false
		}
		return true
	}
	return separator == ','
}

// key returns the next key of an object, and moves past its colon.
func (c *cursor) key() []byte {
	quoted := c.value()
	c.peek()
	c.i++
	if bytes.IndexByte(quoted, '\\') < 0 {
		return quoted[1 : len(quoted)-1]
	}
	var key string
	json.Unmarshal(quoted, &key) // it is valid
	return []byte(key)
}

// value returns the next value, and moves past it.
func (c *cursor) value() []byte {
	first := c.peek()
	start := c.i
	switch first {
	case '"':
		c.skipString()
	case '{', '[':
		c.skipBrackets()
	default:
		for c.i < len(c.b) && !endsLiteral(c.b[c.i]) {
			c.i++
		}
	}
	return c.b[start:c.i]
}

func endsLiteral(b byte) bool { return b == ',' || b == '}' || b == ']' || b <= ' ' }

// skipString moves from a string's opening quote to the byte after its closing one. A quote after an odd number of
// backslashes is part of the string.
func (c *cursor) skipString() {
	for isEscaped := true; isEscaped; {
		c.i += 1 + bytes.IndexByte(c.b[c.i+1:], '"')
		isEscaped = false
		for k := c.i - 1; c.b[k] == '\\'; k-- {
			isEscaped = !isEscaped
		}
	}
	c.i++
}

func (c *cursor) skipBrackets() {
	c.i++
	for depth := 1; depth > 0; {
		switch c.b[c.i] {
		case '"':
			c.skipString()
			continue
		case '{', '[':
			depth++
		case '}', ']':
			depth--
		}
		c.i++
	}
}
