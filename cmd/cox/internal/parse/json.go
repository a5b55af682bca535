package parse

import (
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/coxswain-io/coxswain/internal/base/usertext"
)

// JSONValue parses a JSON value in any encoding that an editor may use. Syntax errors include the
// line and column.
func JSONValue(data []byte) (json.RawMessage, error) {
	text, err := usertext.Decode(data)
	if err != nil {
		return nil, err
	}
	if strings.TrimSpace(text) == "" {
		return nil, errors.New("the value is empty")
	}
	if at, mistake, ok := JSONMistake(text, jsontext.AllowInvalidUTF8(true)); ok {
		return nil, errors.New(position(text, at) + ": " + mistake)
	}
	return json.RawMessage(strings.TrimSpace(text)), nil
}

// JSONMistake explains the first syntax error in text, and returns its byte offset. ok is false if
// text is one valid JSON value. Duplicate names are allowed.
func JSONMistake(text string, options ...jsontext.Options) (at int, mistake string, ok bool) {
	err := jsonv2.Unmarshal([]byte(text), new(jsontext.Value), append(options, jsontext.AllowDuplicateNames(true))...)
	syntax, ok := errors.AsType[*jsontext.SyntacticError](err)
	switch {
	case !ok:
		return 0, "", false
	case errors.Is(err, io.ErrUnexpectedEOF):
		return len(strings.TrimRight(text, " \t\r\n")), "unexpected end of input: a quote or a bracket is not closed", true
	}
	at = int(syntax.ByteOffset)
	return at, jsonMistake(text, at, syntax.Err), true
}

// position returns the line and column of the byte at offset at, both counted from 1.
func position(text string, at int) string {
	before := text[:at]
	column := utf8.RuneCountInString(before[strings.LastIndexByte(before, '\n')+1:])
	return fmt.Sprintf("line %d, column %d", strings.Count(before, "\n")+1, column+1)
}

// jsonMistake explains the syntax error at a byte offset, with specific advice for common mistakes.
func jsonMistake(text string, at int, syntax error) string {
	r, size := utf8.DecodeRuneInString(text[at:])
	before := strings.TrimSpace(text[:at])
	switch {
	case r == utf8.RuneError && size == 1:
		return fmt.Sprintf("0x%02X is not UTF-8 text: save the file as UTF-8", text[at])
	case strings.ContainsRune(typographicQuotes, r):
		return fmt.Sprintf("%c is a typographic quote, JSON has \"", r)
	case r == '\'':
		return "strings need double quotes"
	case unicode.IsLetter(r):
		return "expected true, false, null or a double-quoted string"
	case r == '`':
		return "remove the ` code fence around the value"
	case unicode.IsDigit(r) && strings.HasSuffix(before, "0"):
		return "numbers cannot have leading zeros"
	case (r == '}' || r == ']') && strings.HasSuffix(before, ","):
		return fmt.Sprintf("trailing comma before %c", r)
	case r == '#' || r == '/':
		return "JSON has no comments"
	case r >= utf8.RuneSelf:
		return fmt.Sprintf("%q is not expected here", r)
	}
	return syntax.Error()
}
