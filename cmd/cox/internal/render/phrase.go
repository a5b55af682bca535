package render

import (
	"fmt"
	"strings"
)

// Some lists the first five paths, followed by the number of remaining ones.
func Some(paths []string) string {
	const shown = 5
	if len(paths) <= shown {
		return strings.Join(paths, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(paths[:shown], ", "), len(paths)-shown)
}

// BinaryBytes formats a size in B, KiB, MiB or GiB, using the largest unit that yields at least 10.
func BinaryBytes(n uint64) string {
	unit := 0
	for ; n >= 10<<10 && unit < 3; unit++ {
		n >>= 10
	}
	return fmt.Sprintf("%d %s", n, [...]string{"B", "KiB", "MiB", "GiB"}[unit])
}
