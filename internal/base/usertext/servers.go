package usertext

import (
	"fmt"
	"strings"
)

// Servers formats one or more IDs as "server 2", "servers 2 and 3" or "servers 2, 3 and 4".
func Servers(ids []uint64) string {
	names := strings.Fields(strings.Trim(fmt.Sprint(ids), "[]"))
	last := len(names) - 1
	if last == 0 {
		return "server " + names[0]
	}
	return "servers " + strings.Join(names[:last], ", ") + " and " + names[last]
}
