package render

import (
	"strings"
	"unicode/utf8"

	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
)

// PrintTable prints rows in aligned columns, with the first row as the heading. It omits columns
// that are empty below the heading, and prints nothing if there is only a heading. On a terminal it
// narrows the widest columns until a row fits, and wraps their text.
func (o *Output) PrintTable(indent string, rows [][]string) {
	if len(rows) < 2 {
		return
	}
	widths := columnWidths(rows)
	if width := o.Width(); width > 0 {
		narrow(widths, minimumWidths(rows), width-len(indent))
	}
	for _, row := range rows {
		o.PrintBytes([]byte(tableRow(indent, row, widths)))
	}
}

// columnWidths escapes every cell in place and returns the width of each column, or 0 for a column
// that is empty below the heading.
func columnWidths(rows [][]string) []int {
	widths := make([]int, len(rows[0]))
	for column := range widths {
		for i, row := range rows {
			row[column] = parse.Escape(row[column])
			if i > 0 && row[column] != "" {
				widths[column] = max(widths[column], utf8.RuneCountInString(row[column]), utf8.RuneCountInString(rows[0][column]))
			}
		}
	}
	return widths
}

// minimumWidths returns the narrowest width of each column at which no word is split. Words longer
// than wordMax may be split, and count as columnMin.
func minimumWidths(rows [][]string) []int {
	minimums := make([]int, len(rows[0]))
	for _, row := range rows {
		for column := range minimums {
			for word := range strings.SplitSeq(row[column], " ") {
				length := utf8.RuneCountInString(word)
				if length > wordMax {
					length = columnMin
				}
				minimums[column] = max(minimums[column], length)
			}
		}
	}
	return minimums
}

// narrow makes the widest columns narrower until a row fits into room, but none narrower than its
// minimum.
func narrow(widths, minimums []int, room int) {
	excess := -columnGap - room
	for _, width := range widths {
		if width > 0 {
			excess += width + columnGap
		}
	}
	for ; excess > 0; excess-- {
		widest := -1
		for column, width := range widths {
			if width > minimums[column] && (widest < 0 || width > widths[widest]) {
				widest = column
			}
		}
		if widest < 0 {
			return
		}
		widths[widest]--
	}
}

// tableRow returns one row. It has several lines if a text is wider than its column.
func tableRow(indent string, row []string, widths []int) string {
	cells, height := make([][]string, len(row)), 1
	for column, text := range row {
		if widths[column] > 0 {
			cells[column] = cellLines(text, widths[column])
			height = max(height, len(cells[column]))
		}
	}
	var b strings.Builder
	for i := range height {
		line := indent
		for column, lines := range cells {
			if widths[column] == 0 {
				continue
			}
			text := ""
			if i < len(lines) {
				text = lines[i]
			}
			line += text + strings.Repeat(" ", widths[column]-utf8.RuneCountInString(text)+columnGap)
		}
		b.WriteString(strings.TrimRight(line, " ") + "\n")
	}
	return b.String()
}

// cellLines wraps text into lines of at most width characters. It breaks at spaces, and splits a
// word only if it is wider than width.
func cellLines(text string, width int) (lines []string) {
	for line := range strings.SplitSeq(Wrap(text, width, ""), "\n") {
		characters := []rune(line)
		for len(characters) > width {
			lines = append(lines, string(characters[:width]))
			characters = characters[width:]
		}
		lines = append(lines, string(characters))
	}
	return lines
}
