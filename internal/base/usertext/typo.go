package usertext

import "strings"

// typoMax is the largest edit distance at which another name is suggested.
const typoMax = 3

// Nearest returns the name that typed is most likely a misspelling of, or "" if none is close. It
// picks the first name with the smallest edit distance, ignoring case. The distance may be at most
// typoMax, and at most about half the length of typed.
func Nearest(typed string, names []string) string {
	best, found := min(typoMax, (len(typed)+1)/2)+1, ""
	for _, n := range names {
		if d := distance(strings.ToLower(typed), strings.ToLower(n), best); d < best {
			best, found = d, n
		}
	}
	return found
}

// distance returns the number of insertions, deletions, substitutions and adjacent transpositions
// that turn a into b, capped at most.
func distance(a, b string, most int) int {
	if len(a)-len(b) >= most || len(b)-len(a) >= most {
		return most
	}
	// rows[i][j] is the distance of a[:i] from b[:j].
	rows := make([][]int, len(a)+1)
	for i := range rows {
		rows[i] = make([]int, len(b)+1)
		rows[i][0] = i
	}
	for j := range rows[0] {
		rows[0][j] = j
	}
	for i := 1; i <= len(a); i++ {
		for j := 1; j <= len(b); j++ {
			replaced := rows[i-1][j-1]
			if a[i-1] != b[j-1] {
				replaced++
			}
			rows[i][j] = min(rows[i-1][j]+1, rows[i][j-1]+1, replaced)
			if i > 1 && j > 1 && a[i-1] == b[j-2] && a[i-2] == b[j-1] {
				rows[i][j] = min(rows[i][j], rows[i-2][j-2]+1)
			}
		}
	}
	return min(rows[len(a)][len(b)], most)
}
