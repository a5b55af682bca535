package contract

import (
	"os"
	"regexp"
	"strings"
)

// writeWith returns a scenario that changes the environment, and reports where an administrator's
// write lands. A value may refer to earlier variables, and to $CONFINED, the token file of a user
// who may not make that write.
func writeWith(variables ...string) func(*trial) string {
	return func(t *trial) string {
		t.env["COX_TOKEN_FILE"], t.env["CONFINED"] = t.tokenFile(Administrator), t.tokenFile(Confined)
		for _, variable := range variables {
			name, value, _ := strings.Cut(variable, "=")
			t.env[name] = os.Expand(value, func(name string) string { return t.env[name] })
		}
		return whereWriteLands(t.start())
	}
}

var denied = regexp.MustCompile("NoAuth|no permission")

func whereWriteLands(p *program) string {
	result := p.try("create /$N x")
	_, atRoot, err := operator.Exists(p.ctx, p.expand("/$N"))
	p.ok("exists", err)
	switch {
	case atRoot:
		return "at the root"
	case p.data("/$N") == "x":
		return "in the namespace"
	case result == "ok":
		return "elsewhere"
	case strings.Contains(p.output(), "set COX_NAMESPACE="+Namespace):
		return "refused, naming COX_NAMESPACE"
	case denied.MatchString(p.output()):
		return "refused"
	}
	return "failed: " + p.output()
}

// underCox starts the program under cox lock, whose flags select Member and Namespace.
func underCox(t *trial, wrapper ...string) *program {
	delete(t.env, "COX_TOKEN_FILE")
	delete(t.env, "COX_NAMESPACE")
	return t.start(append([]string{
		deployment.cox, "--waitforconnection", "--timeout=1m", "--token-file", t.tokenFile(Member), "-n", Namespace, "lock", t.name, "--",
	}, wrapper...)...)
}

func childInherits(t *trial) string {
	t.env["COXSWAIN_TOKEN_FILE"], t.env["COXSWAIN_NAMESPACE"] = t.tokenFile(Confined), "ads"
	return whereWriteLands(underCox(t))
}

func childOverrides(t *trial) string {
	return whereWriteLands(underCox(t, "env", "COX_TOKEN_FILE="+t.tokenFile(Confined)))
}
