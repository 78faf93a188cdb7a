//go:build cgo

package aspen

import (
	"bytes"
	"encoding/json"
	"unicode/utf8"
)

// A jsonCursor steps through JSON without checking it. Requires: data is valid.
type jsonCursor struct {
	data []byte
	at   int
}

func unquoteJSON(quoted []byte) string {
	if inner := quoted[1 : len(quoted)-1]; bytes.IndexByte(inner, '\\') < 0 && utf8.Valid(inner) {
		return string(inner)
	}
	var text string
	_ = json.Unmarshal(quoted, &text) // it is valid
	return text
}

// peek skips white space, and returns the next byte.
func (c *jsonCursor) peek() byte {
	for c.data[c.at] <= ' ' {
		c.at++
	}
	return c.data[c.at]
}

// next steps over the opening bracket or a comma. It returns false after stepping over the closing bracket.
func (c *jsonCursor) next() bool {
	passed := c.peek()
	if c.at++; passed == '[' || passed == '{' {
		if passed = c.peek(); passed == ']' || passed == '}' {
			c.at++
		}
	}
	return passed != ']' && passed != '}'
}

// key reads a key and its colon.
func (c *jsonCursor) key() string {
	name := unquoteJSON(c.skip())
	c.peek()
	c.at++
	return name
}

// skip returns the text of the next value.
func (c *jsonCursor) skip() []byte {
	first := c.peek()
	start := c.at
	switch first {
	case '"':
		for c.at++; c.data[c.at] != '"'; c.at++ {
			if c.data[c.at] == '\\' {
				c.at++
			}
		}
		c.at++
	case '[', '{':
		for c.next() {
			if first == '{' {
				c.key()
			}
			c.skip()
		}
	default:
		for c.at < len(c.data) && c.data[c.at] > ' ' && c.data[c.at] != ',' && c.data[c.at] != ']' && c.data[c.at] != '}' {
			c.at++
		}
	}
	return c.data[start:c.at:c.at]
}

// hasLater reports whether the object has a key after the value that is about to be read.
func (c jsonCursor) hasLater(name string) bool {
	for c.skip(); c.next(); c.skip() {
		if c.key() == name {
			return true
		}
	}
	return false
}

// readAny reads a value without a type. A number becomes a json.Number, which loses no digits.
func (c *jsonCursor) readAny() any {
	switch c.peek() {
	case '{':
		table := map[string]any{}
		for c.next() {
			key := c.key()
			table[key] = c.readAny()
		}
		return table
	case '[':
		list := []any{}
		for c.next() {
			list = append(list, c.readAny())
		}
		return list
	case '"':
		return unquoteJSON(c.skip())
	case 't', 'f':
		return c.skip()[0] == 't'
	case 'n':
		c.skip()
		return nil
	}
	return json.Number(c.skip())
}
