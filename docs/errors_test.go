package docs_test

import (
	"fmt"
	"math"
	"testing"

	"github.com/coxswain-io/coxswain/internal/test/support/generated"
	"github.com/coxswain-io/coxswain/wire"
)

func TestErrorCodesPage(t *testing.T) {
	if err := prepare(); err != nil {
		t.Fatal(err)
	}
	table := "| Code | Number | Message | Meaning |\n|---|---|---|---|\n"
	for c := wire.Code(-1); c > math.MinInt16; c-- {
		if c.Meaning() != "" {
			table += fmt.Sprintf("| `%s` | %d | %s | %s |\n", c.Name(), c, c.Error(), c.Meaning())
		}
	}
	generated.Regions(t, "docs/reference/errors.md", map[string]string{"codes": table}, *update)
}
