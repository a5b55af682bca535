package main

import (
	"encoding/json"
	"fmt"
	"io"
)

func printJSON(w io.Writer, v any) error {
	e := json.NewEncoder(w)
	e.SetIndent("", "  ")
	return e.Encode(v)
}

func nodesText(n int64) string { return countText(int(n), "node") }

// countText formats a number with a noun, such as "1 key" or "2 keys".
func countText(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

// sizeText formats a byte count in decimal units, such as "1.5 MB".
func sizeText(bytes int64) string {
	if bytes < 1000 {
		return fmt.Sprintf("%d bytes", bytes)
	}
	value, unit := float64(bytes)/1000, 0
	for ; value >= 999.5 && unit < 3; unit++ {
		value /= 1000
	}
	return fmt.Sprintf("%.3g %s", value, [...]string{"kB", "MB", "GB", "TB"}[unit])
}

// evenMembers returns the warning for a cluster with an even number of members.
func evenMembers(n int) string {
	return fmt.Sprintf("the cluster has %d members and tolerates the loss of %d, the same as with %d; use an odd number of servers", n, (n-1)/2, n-1)
}
