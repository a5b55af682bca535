package gateway

import (
	"fmt"
	"os"
	"regexp"
	"testing"

	"github.com/coxswain-io/coxswain/internal/ports/gateway/problem"
)

func TestManualListsErrorCodesWithTheirStatus(t *testing.T) {
	page, err := os.ReadFile("../../../docs/http.md")
	if err != nil {
		t.Fatal(err)
	}
	want := map[string]int{}
	for code, status := range problem.Statuses {
		want[code.Name()] = status
	}
	for _, p := range recipeProblems {
		want[p.Code] = p.Status
	}
	for code, status := range want {
		if row := fmt.Sprintf("(?m)^\\| `%s` \\| [0-9, ]*%d", code, status); !regexp.MustCompile(row).Match(page) {
			t.Errorf("docs/http.md has no row for %s with status %d", code, status)
		}
	}
}
