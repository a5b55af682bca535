package layout

import (
	"fmt"
	"strconv"
	"strings"
)

// VersionPrefix starts the names of a configuration's versions.
const VersionPrefix = "v-"

// SchemaName is the child of a configuration that holds its JSON Schema.
const SchemaName = ".schema"

// VersionName returns the name of a configuration's version, padded like a sequential node.
func VersionName(number int64) string {
	return fmt.Sprintf("%s%0*d", VersionPrefix, SequenceDigits, number)
}

// ParseVersion reverses [VersionName]. It returns 0 for any other name.
func ParseVersion(name string) int64 {
	number, err := strconv.ParseInt(strings.TrimPrefix(name, VersionPrefix), 10, 64)
	if err != nil || number < 1 || VersionName(number) != name {
		return 0
	}
	return number
}
