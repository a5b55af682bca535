package gateway_test

import (
	"fmt"
	"testing"

	"github.com/coxswain-io/coxswain/internal/service/measure"
	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/server"
	"github.com/coxswain-io/coxswain/server/servertest"
)

func TestServersContinueTheTraceOfARequest(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		traced := make(chan string, 10)
		s := serve(t, servertest.StartVirtual(t, 1, func(c *server.Config) {
			c.Traced = func(o measure.Operation) { traced <- fmt.Sprintf("%s %x-%x", o.Path, o.Trace.ID, o.Trace.Span) }
		}), 0)
		const id, span = "4bf92f3577b34da6a3ce929d0e0e4736", "00f067aa0ba902b7"
		for _, header := range []string{"", "00-" + id + "-0000000000000000-01", "00-" + id + "-" + span + "-00", "00-" + id + "-" + span[2:] + "-01", "00-" + id + "-" + span + "-01"} {
			s.ask(t, "GET /v1/nodes/", "", "Traceparent: "+header)
		}
		if got, want := <-traced, "/ "+id+"-"+span; got != want || len(traced) > 0 {
			t.Errorf("traced is %s, want %s alone", got, want)
		}
	})
}
