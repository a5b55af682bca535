package reach

import (
	"context"
	"errors"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coxswain-io/coxswain/internal/base/sleep"
)

func TestLateFailureLeavesTheNextAttemptItsHeadStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		delays := map[string]time.Duration{"fails": HeadStart + time.Millisecond, "second": HeadStart / 2}
		d := &Dialer{Dial: func(ctx context.Context, _, addr string) (net.Conn, error) {
			if err := sleep.For(ctx, delays[addr]); err != nil || addr == "fails" {
				return nil, errors.New("unreachable")
			}
			conn, _ := net.Pipe()
			return conn, nil
		}}
		race := Race{Targets: []Target{{Server: "fails"}, {Server: "second"}, {Server: "third"}}, HeadStart: HeadStart}
		if _, winner, _ := d.Run(t.Context(), race); winner.Server != "second" {
			t.Errorf("%q won, want the second server", winner.Server)
		}
	})
}
