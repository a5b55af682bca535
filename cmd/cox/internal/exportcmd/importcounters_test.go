package exportcmd

import (
	"strings"
	"testing"
)

func TestImportRecognizesLargeSequenceNumbers(t *testing.T) {
	for children, want := range map[string]int64{
		"/q/items/500-0100000007":                            100000007,
		"/q/items/500-4294967296-retry-0000000003":           4294967296,
		"/q/items/500-10000000012":                           10000000012,
		"/q/j-0099999999 /q/j-0100000000":                    100000000,
		"/q/j-0200000000 /q/j-0200000001 /q/j-0200000009":    200000009,
		"/q/j-0000000001 /q/j-0000000002 /q/user-0612345678": 2,
		"/q/0612345678 /q/0687654321":                        -1,
		"/q/at-1798539838 /q/at-1798539839":                  -1,
	} {
		var parent importParent
		got := int64(-1)
		for path := range strings.FieldsSeq(children) {
			if sequence, ok := parent.sequenceOf(path); ok {
				got = max(got, sequence)
			}
		}
		if got != want {
			t.Errorf("%s: the highest sequence number is %d, want %d", children, got, want)
		}
	}
}
