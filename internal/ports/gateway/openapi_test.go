package gateway

import (
	"encoding/json"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/internal/ports/gateway/openapi"
	"github.com/coxswain-io/coxswain/internal/ports/gateway/problem"
)

// A client that is made from the description finds every resource in it, with its parameters.
func TestTheDescriptionHasAllRoutes(t *testing.T) {
	type operation struct {
		Summary    string
		Parameters []struct{ In, Name string }
	}
	var described struct {
		Paths map[string]map[string]operation
	}
	if err := json.Unmarshal(describe(routes()), &described); err != nil {
		t.Fatal(err)
	}
	count := 0
	for path, methods := range described.Paths {
		for method, o := range methods {
			count++
			for _, name := range regexp.MustCompile(`\{(.*?)\}`).FindAllStringSubmatch(path, -1) {
				if !slices.Contains(o.Parameters, struct{ In, Name string }{"path", name[1]}) {
					t.Errorf("%s %s does not describe %s", method, path, name[1])
				}
			}
			if o.Summary == "" {
				t.Errorf("%s %s has no summary", method, path)
			}
		}
	}
	mux := http.NewServeMux() // panics if two routes are the same
	for _, r := range routes() {
		mux.HandleFunc(r.method+" "+r.path, func(http.ResponseWriter, *http.Request) {})
		path := strings.TrimSuffix(strings.ReplaceAll(r.path, "...}", "}"), "{$}")
		o := described.Paths[path][strings.ToLower(r.method)]
		for _, p := range r.params {
			if !slices.Contains(o.Parameters, struct{ In, Name string }{"query", p.name}) || p.about == "" {
				t.Errorf("%s %s does not describe %s", r.method, r.path, p.name)
			}
		}
	}
	if count != len(routes()) {
		t.Errorf("%d operations are described, and there are %d", count, len(routes()))
	}
}

// Some generators parse a node as JSON, but only ask for JSON if a parameter tells them to.
func TestDescriptionAsksForNodesAsJSON(t *testing.T) {
	i := slices.IndexFunc(nodeRoutes, func(r route) bool { return r.id == "getNode" })
	asks := func(p openapi.Parameter) bool { return p.Name == "Accept" && p.Schema["default"] == mediaJSON }
	if !slices.ContainsFunc(nodeRoutes[i].describeParameters(), asks) {
		t.Error("getNode has no Accept parameter that defaults to JSON")
	}
}

// FuzzTransaction: whatever a body is, it gives operations that mean what it says, or a problem; a text in it is never changed.
func FuzzTransaction(f *testing.F) {
	for _, body := range []string{
		`{"if":[{"absent":{"path":"/a"}}],"then":[{"create":{"path":"/a","text":"x","kind":"ttl","ttl":"1m"}}]}`,
		`{"then":[{"set":{"path":"/a","base64":"/wA=","version":1,"czxid":"0x1"}},{"delete":{"path":"/a","recursive":true}}]}`,
		`{"then":[{"set":{"path":"/a","json":{"a":[1,"\ud83d\ude00"]}}}]}`, `{"then":[{"set":{"path":"/a","text":"\ud800"}}]}`, `{"a":1,"a":2}`, `[`, "\xff",
	} {
		f.Add([]byte(body))
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		var transaction transactionJSON
		if err := decodeJSON(body, &transaction); err != nil {
			if p, ok := err.(*problem.Problem); !ok || p.Status != http.StatusBadRequest || p.Detail == "" {
				t.Errorf("%q: %v", body, err)
			}
			return
		}
		for _, o := range slices.Concat(transaction.If, transaction.Then, transaction.Else) {
			if _, err := o.ops(&request{Request: new(http.Request)}, ""); err == nil && o.Set != nil && o.Set.Text != nil &&
				strings.ContainsRune(*o.Set.Text, '\ufffd') && !strings.Contains(string(body), "\ufffd") && !strings.Contains(strings.ToLower(string(body)), `\ufffd`) {
				t.Errorf("%q has become %q", body, *o.Set.Text)
			}
		}
	})
}
