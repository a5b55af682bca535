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

func TestReadOnlyProblemHasItsReason(t *testing.T) {
	for reason, want := range map[client.Reason]string{client.ReasonNone: "", client.ReasonReadOnly: "read-only"} {
		for _, code := range []client.Code{wire.CodeThrottled, wire.CodeNoAuth} {
			p := new(request).rejected(&client.Error{Code: code, Reason: reason, Op: "set", Path: "/app"})
			if p.Reason != want || p.Disconnect != (want != "" && code == wire.CodeNoAuth) {
				t.Errorf("%v with reason %d: got %+v", code, reason, p)
			}
		}
	}
}
