package holdcmd

import (
	"cmp"
	"context"
	"errors"
	"math"
	"strconv"
	"strings"

	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/run"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
	"github.com/coxswain-io/coxswain/recipes"
)

func LimiterVerb() *command.Verb {
	return &command.Verb{
		Name: "limiter", Args: "NAME", ArgsMin: 1, ArgsMax: 1, Program: true,
		Options: []parse.Option{
			parse.Setting("", "rate", "RATE", "tokens per second, minute or hour, such as 5/s, 100/m or 1/h (required)"),
			parse.Setting("", "burst", "NUMBER", "tokens that can accumulate (default: --take)"),
			parse.Setting("", "take", "NUMBER", "tokens to take (default 1)"),
			parse.Flag("", "set", "store the rate and burst for all clients, and take nothing"),
			parse.Flag("", TryOption.Long, "do not wait; exit 1 if the tokens are not available"), WaitOption,
		},
		TimeoutPerRequest: true, Group: "Coordination",
		Summary: "wait for a shared rate limit, and then run a program",
		Details: `Waits until it has taken the tokens, and then runs PROGRAM, if given. All clients that use NAME share
the limit. With --wait, it fails at once if the tokens cannot be had in time. A limit from --set
overrides the one that a client passes. A relative NAME is resolved under /limiters.

  cox limiter partner --rate 5/s -- curl https://partner.example/orders
  cox limiter alerts --rate 1/h --try && ./page-someone
  limiter partner --rate 2/s --burst 10 --set`,
		Run: runLimiter,
	}
}

// parseRate converts a text such as 100/m to tokens per second.
func parseRate(text string) (perSecond float64, ok bool) {
	number, unit, _ := strings.Cut(text, "/")
	tokens, err := strconv.ParseFloat(number, 64)
	perSecond = tokens / map[string]float64{"s": 1, "m": 60, "h": 3600}[unit]
	return perSecond, err == nil && perSecond > 0 && !math.IsInf(perSecond, 0)
}

func runLimiter(c *command.Call) error {
	path, pathErr := c.PathOf(c.Args[0], layout.LimitersRoot)
	take, takeErr := c.Number("take", math.MaxInt32, 1)
	burst, burstErr := c.Number("burst", math.MaxInt32, take)
	rate, valid := parseRate(c.Values["rate"])
	switch err := cmp.Or(pathErr, takeErr, burstErr); {
	case err != nil:
		return err
	case !valid:
		return c.Misuse("--rate: want a positive number and a unit, such as 5/s, 100/m or 1/h, not %q", c.Values["rate"])
	case c.Has("set") && (c.Program != nil || c.Has("take") || c.Has(TryOption.Long) || c.Has(WaitOption.Long)):
		return c.Misuse("--set takes only --rate and --burst")
	}
	waiting, cancel, err := WaitContext(c)
	if err != nil {
		return err
	}
	defer cancel()
	c.SetAsks(c.Has(TryOption.Long))
	cl, program, err := Holder(c, waiting)
	if err != nil {
		return err
	}
	request, cancel := c.RequestContext()
	defer cancel()
	limiter, granted := recipes.NewRateLimiter(cl, path, rate, burst), true
	switch {
	case c.Has("set"):
		return limiter.SetLimit(request, rate, burst)
	case c.Has(TryOption.Long):
		granted, err = limiter.Allow(request, take)
	default:
		if err = limiter.Wait(waiting, take); errors.Is(err, run.ErrWaitTimeout) || errors.Is(err, context.DeadlineExceeded) {
			granted, err = false, cl.Err()
		}
	}
	switch {
	case err != nil:
		return err
	case !granted:
		return &run.HeldError{Path: path, Text: "rate limit reached", Exit: command.ExitFailed}
	case program == nil:
		return nil
	}
	c.SetAsks(false)
	return Hold(c, c.RunSession(cl).HoldNothing(path), program, nil, nil)
}
