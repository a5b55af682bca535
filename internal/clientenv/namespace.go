package clientenv

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"sync"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/nodepath"
)

// The variables that can select a namespace for some clients only.
const (
	CoxNamespace = "COX_NAMESPACE"
	Namespace    = "COXSWAIN_NAMESPACE"
	HTTPServers  = "COXSWAIN_HTTP_SERVERS"
)

var namespaceInAddress = regexp.MustCompile(`[^/]/namespaces/([^/,\s]+)`)

// IgnoredNamespace returns a warning about those of variables that select a namespace outside of
// which root lies, or "" if there are none.
func IgnoredNamespace(root string, variables ...string) string {
	var ignored []string
	selected := ""
	for _, variable := range variables {
		value := os.Getenv(variable)
		name := value
		if variable == HTTPServers {
			name = ""
			if match := namespaceInAddress.FindStringSubmatch(value); match != nil {
				name = match[1]
			}
		}
		if name != "" && !strings.HasPrefix(root+"/", access.NamespacePath(name)+"/") {
			selected = nodepath.Printable(name)
			ignored = append(ignored, fmt.Sprintf("namespace %s in %s", selected, variable))
		}
	}
	if ignored == nil {
		return ""
	}
	return fmt.Sprintf("ignoring %s; every client reads COXSWAIN_SERVERS=HOST:PORT%s",
		strings.Join(ignored, " and "), access.NamespacePath(selected))
}

var dialWarning sync.Once

// WarnOnce passes the warning for a Go client with root to warn, at most once in a process.
func WarnOnce(root string, warn func(string)) {
	if warning := IgnoredNamespace(root, CoxNamespace, Namespace, HTTPServers); warning != "" {
		dialWarning.Do(func() { warn(warning) })
	}
}

// Silence disables [WarnOnce], for a program that chooses its clients' namespaces itself.
func Silence() { dialWarning.Do(func() {}) }
