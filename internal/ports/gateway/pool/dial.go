package pool

import (
	"context"
	"errors"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/clientside/clientenv"
	"github.com/coxswain-io/coxswain/internal/network/reach"
	"github.com/coxswain-io/coxswain/internal/ports/gateway/problem"
	"github.com/coxswain-io/coxswain/wire"
)

// Dial is like [client.Dial], but fails at a session or connection limit instead of waiting,
// because the gateway has no other server to try. It gives up only on the second rejection, because
// the first may just be the server asking the client to reconnect.
func Dial(ctx context.Context, config client.Config) (*client.Client, error) {
	ctx, cancel := context.WithCancelCause(clientenv.WithoutNamespace(ctx))
	defer cancel(nil)
	rejections := 0
	c, err := client.Dial(reach.WithTrace(ctx, reach.Trace{Failed: func(err error) {
		for _, code := range []client.Code{wire.CodeTooMany, wire.CodeBusy} {
			if errors.Is(err, code) {
				rejections++
				if rejections > 1 {
					cancel(problem.Limit(code, err.Error()))
				}
			}
		}
	}}), config)
	if p, ok := errors.AsType[*problem.Problem](context.Cause(ctx)); ok && err != nil {
		return nil, p
	}
	return c, err
}
