package jsonerr

import (
	"fmt"
	"io"
	"strings"
)

// Space holds the characters that JSON treats as white space.
const Space = " \t\r\n"

// Places in an array or object, for [Invalid].
const (
	AfterElement = "after array element"
	BeforeName   = "looking for beginning of object key string"
	AfterName    = "after object key"
	AfterField   = "after object key:value pair"
)

const (
	digits   = "0123456789"
	depthMax = 10_000 // as in encoding/json
)

// Invalid returns the error for an unexpected byte. where may be empty.
func Invalid(c byte, where string) error {
	if where == "" {
		return fmt.Errorf("invalid character %q", c)
	}
	return fmt.Errorf("invalid character %q %s", c, where)
}

// Scan returns the end of the first JSON value in text, or the offset of the first invalid byte and
// its error. If text ends too early, it returns len(text) and [io.ErrUnexpectedEOF].
func Scan(text []byte) (end int, err error) {
	s := scanner{text: text}
	err = s.value(0)
	return s.at, err
}

// Check is like [Scan], but allows only white space after the value. It reports an incomplete
// number, literal or escape at the last byte.
func Check(text string) (at int, err error) {
	s := scanner{text: []byte(text + " ")}
	if err := s.value(0); err != nil {
		return min(s.at, len(text)-1), err
	}
	s.skip(Space)
	if s.at < len(s.text) {
		return s.at, s.fail("after top-level value")
	}
	return len(text), nil
}

type scanner struct {
	text []byte
	at   int
}

// accept consumes the next byte if it is in set.
func (s *scanner) accept(set string) bool {
	if s.at == len(s.text) || strings.IndexByte(set, s.text[s.at]) < 0 {
		return false
	}
	s.at++
	return true
}

// skip consumes a run of bytes in set, and reports whether there were any.
func (s *scanner) skip(set string) bool {
	start := s.at
	for s.accept(set) {
	}
	return s.at > start
}

func (s *scanner) fail(where string) error {
	if s.at == len(s.text) {
		return io.ErrUnexpectedEOF
	}
	return Invalid(s.text[s.at], where)
}

func (s *scanner) value(depth int) error {
	s.skip(Space)
	if s.at == len(s.text) {
		return io.ErrUnexpectedEOF
	}
	switch c := s.text[s.at]; {
	case c == '[':
		return s.list(depth, "]", AfterElement, s.value)
	case c == '{':
		return s.list(depth, "}", AfterField, s.field)
	case c == '"':
		s.at++
		return s.restOfString()
	case c == '-' || '0' <= c && c <= '9':
		return s.number()
	case c == 't':
		return s.literal("true")
	case c == 'f':
		return s.literal("false")
	case c == 'n':
		return s.literal("null")
	}
	return s.fail("looking for beginning of value")
}

// list consumes an array or an object.
func (s *scanner) list(depth int, closing, afterItem string, item func(depth int) error) error {
	if depth == depthMax {
		return s.fail("exceeded max depth")
	}
	s.at++
	s.skip(Space)
	if s.accept(closing) {
		return nil
	}
	for {
		if err := item(depth + 1); err != nil {
			return err
		}
		s.skip(Space)
		if s.accept(closing) {
			return nil
		}
		if !s.accept(",") {
			return s.fail(afterItem)
		}
	}
}

func (s *scanner) field(depth int) error {
	s.skip(Space)
	if !s.accept(`"`) {
		return s.fail(BeforeName)
	}
	if err := s.restOfString(); err != nil {
		return err
	}
	s.skip(Space)
	if !s.accept(":") {
		return s.fail(AfterName)
	}
	return s.value(depth)
}

func (s *scanner) restOfString() error {
	for s.at < len(s.text) && s.text[s.at] >= ' ' {
		c := s.text[s.at]
		s.at++
		switch c {
		case '"':
			return nil
		case '\\':
			if err := s.restOfEscape(); err != nil {
				return err
			}
		}
	}
	return s.fail("in string literal")
}

func (s *scanner) restOfEscape() error {
	if s.accept(`"\/bfnrt`) {
		return nil
	}
	if !s.accept("u") {
		return s.fail("in string escape code")
	}
	for range 4 {
		if !s.accept(digits + "abcdefABCDEF") {
			return s.fail(`in \u hexadecimal character escape`)
		}
	}
	return nil
}

func (s *scanner) number() error {
	s.accept("-")
	if !s.accept("0") && !s.skip(digits) {
		return s.fail("in numeric literal")
	}
	if s.accept(".") && !s.skip(digits) {
		return s.fail("after decimal point in numeric literal")
	}
	if s.accept("eE") {
		s.accept("+-")
		if !s.skip(digits) {
			return s.fail("in exponent of numeric literal")
		}
	}
	return nil
}

func (s *scanner) literal(word string) error {
	for i := range len(word) {
		if !s.accept(word[i : i+1]) {
			return s.fail(fmt.Sprintf("in literal %s (expecting %q)", word, word[i]))
		}
	}
	return nil
}
