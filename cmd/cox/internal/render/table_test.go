package render

import (
	"strings"
	"testing"
)

// The widest columns give what a row is too wide, and their texts go on below.
func TestNarrowTable(t *testing.T) {
	rows := [][]string{
		{"id", "empty", "comment", "value"},
		{"1", "", "for the sale of the summer", `{"rate":100,"burst":20,"window":"10s"}`},
		{"2", "", "", "7"},
	}
	widths := columnWidths(rows)
	narrow(widths, minimumWidths(rows), 40)
	var b strings.Builder
	for _, row := range rows {
		b.WriteString(tableRow("", row, widths))
	}
	const want = `id  comment            value
1   for the sale of    {"rate":100,"burs
    the summer         t":20,"window":"1
                       0s"}
2                      7
`
	if b.String() != want {
		t.Errorf("got\n%swant\n%s", b.String(), want)
	}
}

func TestNarrowTableKeepsWordsWhole(t *testing.T) {
	rows := [][]string{{"node", "since"}, {"lock-0000000001", "12:00:00 (3 s ago)"}}
	widths := columnWidths(rows)
	narrow(widths, minimumWidths(rows), 28)
	if row := tableRow("", rows[1], widths); !strings.HasPrefix(row, "lock-0000000001  12:00:00") || widths[1] != 11 {
		t.Errorf("widths %v give\n%s", widths, row)
	}
}
