package paste

import (
	"bytes"
	"strings"
)

// The terminal sends these markers around pasted text.
const (
	beginMarker = "\x1b[200~"
	endMarker   = "\x1b[201~"
)

const (
	ctrlC = 0x03
	del   = 0x7f
)

var encoder, decoder = replacers()

// replacers returns replacers that convert control characters to and from the symbols in Unicode's
// Control Pictures block. Each symbol is followed by a zero-width variation selector, which
// distinguishes it from the same symbol in the user's own text.
func replacers() (encoder, decoder *strings.Replacer) {
	const selector = "\ufe00"
	to := []string{"\x7f", "␡" + selector}
	from := []string{"␡" + selector, "\x7f"}
	for control := range ' ' {
		symbol := string('␀'+control) + selector
		to = append(to, string(control), symbol)
		from = append(from, symbol, string(control))
	}
	return strings.NewReplacer(to...), strings.NewReplacer(from...)
}

// Encode replaces control characters with symbols that the editor can display.
func Encode(text string) string { return encoder.Replace(text) }

// Decode reverses [Encode].
func Decode(line string) string { return decoder.Replace(line) }

// A filter removes the markers from terminal input and encodes the text between them, except for
// line endings.
type filter struct {
	pasting bool
	afterCR bool
	partial []byte // trailing input that may be the start of a marker
}

// append appends the filtered input to out.
func (f *filter) append(out, input []byte) []byte {
	input = append(f.partial, input...)
	f.partial = nil
	for len(input) > 0 {
		marker := []byte(beginMarker)
		if f.pasting {
			marker = []byte(endMarker)
		}
		isEscapeKey := !f.pasting && len(input) == 1
		switch {
		case bytes.HasPrefix(input, marker):
			f.pasting = !f.pasting
			f.afterCR = false
			input = input[len(marker):]
		case bytes.HasPrefix(marker, input) && !isEscapeKey:
			f.partial = input
			return out
		case f.pasting:
			out = f.appendPasted(out, input[0])
			input = input[1:]
		default:
			out = append(out, input[0])
			input = input[1:]
		}
	}
	return out
}

func (f *filter) appendPasted(out []byte, c byte) []byte {
	afterCR := f.afterCR
	f.afterCR = c == '\r'
	switch {
	case c == '\n' && afterCR:
		return out
	case c == ctrlC:
		// Ctrl-C also ends the paste, in case another program consumed the end marker.
		f.pasting = false
	case c == del, c < ' ' && c != '\r' && c != '\n':
		return append(out, Encode(string(c))...)
	}
	return append(out, c)
}
