package parse

import (
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/coxswain-io/coxswain/internal/base/usertext"
)

// Word is one argument of a command line.
type Word struct {
	Text string
	// Bare means that the word was not quoted, so it may be an option or the ";" between
	// transaction operations.
	Bare bool
}

// Bare converts arguments that the user's shell has already split into words, and marks them as
// unquoted.
func Bare(args ...string) []Word {
	words := make([]Word, len(args))
	for i, a := range args {
		words[i] = Word{a, true}
	}
	return words
}

// Texts returns the texts of words.
func Texts(words []Word) []string {
	all := make([]string, len(words))
	for i, w := range words {
		all[i] = w.Text
	}
	return all
}

// CommandLine splits a line into the words of a command. It drops a leading "cox", so that pasted
// examples work.
func CommandLine(line string) ([]Word, error) {
	words, err := Split(line)
	if err != nil {
		return nil, &UsageError{Text: err.Error()}
	}
	if len(words) > 1 {
		words = WithoutCox(words)
	}
	return words, nil
}

// WithoutCox returns words without a leading "cox".
func WithoutCox(words []Word) []Word {
	if len(words) > 0 && words[0] == (Word{"cox", true}) {
		return words[1:]
	}
	return words
}

// Split splits a line into words at white space. As in zkCli, a quote is special only at the start
// of a word, so that set /a {"x":1} needs no extra quoting. Backslash escapes work inside both
// double and single quotes.
func Split(line string) ([]Word, error) { return split(line, func(string) {}) }

// ChangesJSON reports whether line has a quoted word that is valid JSON as typed but contains
// backslash escapes that [Split] would interpret. The user probably meant those escapes for JSON.
func ChangesJSON(line string) bool {
	changes := false
	_, err := split(line, func(typed string) { changes = changes || json.Valid([]byte(typed)) })
	return changes && err == nil
}

// split implements [Split]. For each quoted word that contains an escape, it calls escaped with the
// text between the quotes as it was typed.
func split(line string, escaped func(typed string)) ([]Word, error) {
	if err := CheckUTF8(line); err != nil {
		return nil, err
	}
	var words []Word
	for {
		line = strings.TrimLeftFunc(line, unicode.IsSpace)
		if line == "" {
			return words, nil
		}
		if quote := line[0]; quote == '"' || quote == '\'' {
			text, rest, err := unquote(line[1:], quote)
			if err != nil {
				return nil, err
			}
			if !endsWord(rest) {
				return nil, fmt.Errorf("a space is missing after the closing %c", quote)
			}
			if typed := line[1 : len(line)-len(rest)-1]; typed != text {
				escaped(typed)
			}
			words, line = append(words, Word{text, false}), rest
			continue
		}
		end := strings.IndexFunc(line, unicode.IsSpace)
		if end < 0 {
			end = len(line)
		}
		if err := checkPasted(line[:end], len(words) == 0); err != nil {
			return nil, err
		}
		words, line = append(words, Word{line[:end], true}), line[end:]
	}
}

// checkPasted rejects typographic quotes and invisible characters pasted from a document or web
// page. Invisible characters may be intended inside data, but not in a command, option or path.
func checkPasted(text string, command bool) error {
	first, _ := utf8.DecodeRuneInString(text)
	if strings.ContainsRune(typographicQuotes, first) {
		return fmt.Errorf("%c is a typographic quote: type \" or ', or enclose it in quotes: \"%c…\"", first, first)
	}
	i := strings.IndexFunc(text, usertext.Invisible)
	if i == 0 || i > 0 && (command || first == '/' || first == '-') {
		r, _ := utf8.DecodeRuneInString(text[i:])
		return fmt.Errorf("an invisible character U+%04X is in %s: remove it, or write it in quotes as \\u%04x", r, Escape(clip(text)), r)
	}
	return nil
}

// typographicQuotes are the quotes that word processors put in place of " and '.
const typographicQuotes = "“”„‟‘’‚‛«»‹›"

// CheckUTF8 rejects text in other encodings, such as old files in a Windows code page.
func CheckUTF8(line string) error {
	for i, r := range line {
		if _, width := utf8.DecodeRuneInString(line[i:]); r == utf8.RuneError && width == 1 {
			return fmt.Errorf("byte %d, 0x%02X, is not valid UTF-8: save the file as UTF-8, or write the byte as \"\\x%02x\"", i+1, line[i], line[i])
		}
	}
	return nil
}

// simpleEscapes maps the character after a backslash to the byte that it stands for.
var simpleEscapes = map[byte]byte{'n': '\n', 't': '\t', 'r': '\r', '\\': '\\', '"': '"', '\'': '\''}

// escapeDigits maps the letters of the escapes \x, \u and \U to the number of hexadecimal digits
// that follow them.
var escapeDigits = map[byte]int{'x': 2, 'u': 4, 'U': 8}

// unquote decodes s up to the closing quote. It returns the unescaped text and the rest of s.
func unquote(s string, quote byte) (text, rest string, err error) {
	var b strings.Builder
	for i := 0; i < len(s); i++ {
		switch s[i] {
		case quote:
			return b.String(), s[i+1:], nil
		case '\\':
			n, err := unescape(&b, s[i+1:])
			if err != nil {
				return "", "", err
			}
			i += n
		default:
			b.WriteByte(s[i])
		}
	}
	if i := strings.IndexAny(s, typographicQuotes); i >= 0 {
		r, _ := utf8.DecodeRuneInString(s[i:])
		return "", "", fmt.Errorf("the closing %c is missing: %c is a typographic quote", quote, r)
	}
	return "", "", fmt.Errorf("the closing %c is missing", quote)
}

// unescape decodes the escape at the start of s, which follows a backslash. It writes the result to
// b and returns the number of bytes consumed.
func unescape(b *strings.Builder, s string) (int, error) {
	if s == "" {
		return 0, errors.New("nothing follows the backslash: write \\\\ for a backslash")
	}
	if c, ok := simpleEscapes[s[0]]; ok {
		b.WriteByte(c)
		return 1, nil
	}
	digits, ok := escapeDigits[s[0]]
	if !ok {
		r, _ := utf8.DecodeRuneInString(s)
		return 0, fmt.Errorf("unknown escape \\%c: write \\\\ for a backslash", r)
	}
	if len(s) <= digits {
		return 0, fmt.Errorf("\\%c takes %d hexadecimal digits", s[0], digits)
	}
	n, err := strconv.ParseUint(s[1:1+digits], 16, 32)
	switch {
	case err != nil:
		return 0, fmt.Errorf("\\%c takes %d hexadecimal digits", s[0], digits)
	case s[0] == 'x':
		b.WriteByte(byte(n))
	case n > unicode.MaxRune || !utf8.ValidRune(rune(n)):
		return 0, fmt.Errorf("\\%s is not a valid code point", s[:1+digits])
	default:
		b.WriteRune(rune(n))
	}
	return 1 + digits, nil
}
