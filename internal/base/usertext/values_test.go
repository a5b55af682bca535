package usertext_test

import (
	"math"
	"strings"
	"testing"
	"time"

	"github.com/coxswain-io/coxswain/internal/base/usertext"
)

// reads checks that read takes each text for its value.
func reads[T comparable](t *testing.T, read func(string) (T, error), texts map[string]T) {
	t.Helper()
	for text, want := range texts {
		if got, err := read(text); got != want || err != nil {
			t.Errorf("%q is %v, %v; want %v", text, got, err, want)
		}
	}
}

// refuses checks that read refuses each text with an error that shows it and has want.
func refuses[T comparable](t *testing.T, read func(string) (T, error), want string, texts ...string) {
	t.Helper()
	for _, text := range texts {
		got, err := read(text)
		if err == nil || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), "not \"") || len(err.Error()) > 500 {
			t.Errorf("%q is %v, %v; want an error with %q", text, got, err, want)
		}
	}
}

func TestBool(t *testing.T) {
	reads(t, usertext.Bool, map[string]bool{"true": true, "TRUE": true, "yes": true, "On": true, "1": true, " y\n": true,
		"false": false, "No": false, "off": false, "0": false, "F": false})
	refuses(t, usertext.Bool, "true or false", "", "2", "ja", "enabled", "~")
}

func TestUint(t *testing.T) {
	reads(t, usertext.Uint, map[string]uint64{"0": 0, "010": 10, "007": 7, "08": 8, "+5": 5, "20_000": 20000, "0_10": 10, " 12\u00a0": 12,
		"0x1F": 31, "0o17": 15, "0b11": 3, "18446744073709551615": math.MaxUint64})
	refuses(t, usertext.Uint, "a whole number without separators", "20,000", "20.000", "20 000", "20'000", "1\u202f234\u202f567")
	refuses(t, usertext.Uint, "a whole number from 0", "-1")
	refuses(t, usertext.Uint, "a whole number up to 18446744073709551615", "18446744073709551616")
	refuses(t, usertext.Uint, "a whole number", "", "one", "1.5", "1e3", "１０", "٣", "1_", "_1", "++1", "0x", "1:30", "½", strings.Repeat("ä", 1<<20))
}

func TestInt(t *testing.T) {
	reads(t, usertext.Int, map[string]int64{"-010": -10, "+7": 7, "0": 0, "-0": 0, "-9223372036854775808": math.MinInt64, "9223372036854775807": math.MaxInt64})
	refuses(t, usertext.Int, "a whole number from -9223372036854775808", "9223372036854775808")
	refuses(t, usertext.Int, "a whole number", "", "-", "--1", "-+1", "\u22121", "-9223372036854775809", "1,000")
}

func TestSize(t *testing.T) {
	reads(t, usertext.Size, map[string]uint64{"536870912": 512 << 20, "0": 0, "512MB": 512e6, "512 MiB": 512 << 20, "512m": 512 << 20, "1G": 1 << 30, "1gi": 1 << 30,
		"1.5GiB": 3 << 29, "0.125GB": 125e6, "1e6": 1e6, "0100": 100, "10 bytes": 10, "1_000 kB": 1e6, "15PiB": 15 << 50})
	refuses(t, usertext.Size, "a number of bytes or a size such as 512MB", "", "MB", "512 Mbit", "1,5GB", "1.5", "-1GB", "５MB", "1GB free")
	refuses(t, usertext.Size, "without separators", "1.000 MB", "1.024")
	refuses(t, usertext.Size, "below 16 EiB", "16384PiB", "1e300", "18446744073709551616", "1e999")
}

func TestDuration(t *testing.T) {
	reads(t, usertext.Duration, map[string]time.Duration{"10s": 10 * time.Second, "10S": 10 * time.Second, "500 ms": 500 * time.Millisecond, "1h30m": 90 * time.Minute,
		"1h 30min": 90 * time.Minute, "5 minutes": 5 * time.Minute, "1.5s": 1500 * time.Millisecond, "010s": 10 * time.Second, "0": 0, "7µs": 7 * time.Microsecond})
	refuses(t, usertext.Duration, "a duration with a unit, such as 500ms, 10s or 1h30m", "", "10", "s", "-5s", "1:30", "1,5s", "2 weeks", "ten seconds", "9999999h", "１０s")
}

// No text is misread: what is taken for a number has its digits.
func FuzzValues(f *testing.F) {
	for _, s := range []string{"", "010", "0x1f", "1e6", "512 MiB", "-1", "1h30m", "yes", "1_0", "1.000", "\u202f1", "16384PiB"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, text string) {
		_, isBool := usertext.Bool(text)
		n, isUint := usertext.Uint(text)
		i, isInt := usertext.Int(text)
		size, isSize := usertext.Size(text)
		d, isDuration := usertext.Duration(text)
		if isUint == nil && (isSize != nil || size != n || n <= math.MaxInt64 && (isInt != nil || i != int64(n))) {
			t.Errorf("%q is %d, but as a size %d, %v, and with a sign %d, %v", text, n, size, isSize, i, isInt)
		}
		if isDuration == nil && d < 0 {
			t.Errorf("%q is %v", text, d)
		}
		if isBool != nil && isInt == nil && !strings.ContainsAny(text, "0123456789") {
			t.Errorf("%q is %d", text, i)
		}
	})
}
