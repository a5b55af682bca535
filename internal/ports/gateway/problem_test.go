package gateway

import (
	"net/http"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/wire"
)

func TestNoSpaceProblemNamesItsCause(t *testing.T) {
	p := new(request).rejected(&client.Error{Code: wire.CodeNoSpace, Op: "multi"})
	if p.Status != http.StatusInsufficientStorage || !strings.Contains(p.Detail, "disk space or memory") {
		t.Errorf("got %d %q", p.Status, p.Detail)
	}
}
