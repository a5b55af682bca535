package clientenv

import (
	"context"
	"fmt"
	"os"
	"regexp"
	"strings"
	"sync"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
)

// Environment variables that select a namespace. Only CoxNamespace applies to every client.
const (
	CoxNamespace = "COX_NAMESPACE"
	Namespace    = "COXSWAIN_NAMESPACE"
	Servers      = "COXSWAIN_SERVERS"
	HTTPServers  = "COXSWAIN_HTTP_SERVERS"
)

var namespaceInAddress = regexp.MustCompile(`[^/]/namespaces/([^/,\s]+)`)

// CheckRoot fails if root is outside selected, the namespace in [Namespace], if any.
func CheckRoot(root, selected string) error {
	if selected == "" || contains(selected, root) {
		return nil
	}
	return fmt.Errorf("only Python and TypeScript use %s=%s; set %s=%[2]s to work in that namespace, or unset %[1]s",
		Namespace, nodepath.Printable(selected), CoxNamespace)
}

func contains(namespace, path string) bool {
	return strings.HasPrefix(path+"/", access.NamespacePath(namespace)+"/")
}

// IgnoredNamespace returns a warning if a server list in the environment selects a namespace that
// does not contain root, and otherwise "". remedy tells the user how to select a namespace in the
// program. If the program names its own servers (ownServers), that is the only advice given.
func IgnoredNamespace(root string, ownServers bool, remedy string) string {
	var ignored []string
	selected := ""
	for _, variable := range []string{Servers, HTTPServers} {
		if match := namespaceInAddress.FindStringSubmatch(os.Getenv(variable)); match != nil && !contains(match[1], root) {
			selected = nodepath.Printable(match[1])
			ignored = append(ignored, fmt.Sprintf("namespace %s in %s", selected, variable))
		}
	}
	if ignored == nil {
		return ""
	}
	warning := fmt.Sprintf("ignoring %s; to use it, %s", strings.Join(ignored, " and "), remedy)
	if ownServers {
		return warning
	}
	return fmt.Sprintf("%s, or also set %s=HOST:PORT%s, which every client reads unless it names its own servers",
		warning, Servers, access.NamespacePath(selected))
}

var clientWarning sync.Once

// WarnOnce calls warn with the [IgnoredNamespace] warning for a Go client rooted at root, at most
// once per process.
func WarnOnce(root string, ownServers bool, warn func(string)) {
	const remedy = "call Client.Namespace before the first request or also set " + CoxNamespace
	if warning := IgnoredNamespace(root, ownServers, remedy); warning != "" {
		clientWarning.Do(func() { warn(warning) })
	}
}

type withoutNamespaceKey struct{}

// WithoutNamespace returns a context with which client.Dial neither applies [CoxNamespace] nor
// checks the other variables. It is for callers that serve every namespace, select one
// themselves, or dial a cluster that the environment does not describe.
func WithoutNamespace(ctx context.Context) context.Context {
	return context.WithValue(ctx, withoutNamespaceKey{}, true)
}

// NamespaceApplies reports whether ctx does not derive from [WithoutNamespace].
func NamespaceApplies(ctx context.Context) bool { return ctx.Value(withoutNamespaceKey{}) == nil }
