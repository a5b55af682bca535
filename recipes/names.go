package recipes

import "strings"

const (
	barriersRoot = "/barriers"
	groupsRoot   = "/groups"
	onceRoot     = "/once"
)

// pathOf resolves a recipe's name. A name without a leading slash is relative to root.
func pathOf(root, name string) string {
	if name == "" || strings.HasPrefix(name, "/") {
		return name
	}
	return root + "/" + name
}
