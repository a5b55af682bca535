package printable

import (
	"strconv"
	"testing"
	"unicode"
)

// Later Unicode versions only add characters, so the count and sum identify the set with any Go.
func TestRuneMatchesUnicode15(t *testing.T) {
	var count, sum int64
	for r := rune(-1); r <= unicode.MaxRune+1; r++ {
		if !Rune(r) {
			continue
		}
		if !strconv.IsPrint(r) {
			t.Fatalf("%U is not printable", r)
		}
		count++
		sum += int64(r)
	}
	if count != 148998 || sum != 15750900724 {
		t.Errorf("got %d printable characters with the sum %d", count, sum)
	}
}

func TestQuote(t *testing.T) {
	for _, s := range []string{"", `a "b" \ 'c'`, "\x00\n\x7f", "é\u00a0\u00ad\u202e\ufffd😀", "\xff\xe2\x82 \xed\xa0\x80"} {
		if got, want := Quote(s), strconv.Quote(s); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	// These characters were added in Unicode 15.1 and 16.0.
	if got, want := Quote("\u2ffc\U0001fae9"), `"\u2ffc\U0001fae9"`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
