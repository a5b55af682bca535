package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/urfave/cli/v2"
)

// healthTimeout limits the health request to the server.
const healthTimeout = 5 * time.Second

// healthAnswerMax limits how much of a response is read.
const healthAnswerMax = 64 << 10

func healthCommand() *cli.Command {
	return &cli.Command{
		Name:  "health",
		Usage: "check whether the local server is ready",
		Description: `Prints "ready" and exits with status 0 if the server is serving clients.
Otherwise prints the reason and exits with status 1, which suits container
health checks. Uses the socket in the data directory, so it must run as the
server's user but needs no open port. If --data-dir is not set and
./coxswain-data does not exist, /var/lib/coxswain is used.`,
		Flags:        localFlags(),
		OnUsageError: wrongUsage,
		Action: func(c *cli.Context) error {
			if c.NArg() > 0 {
				return usageError{errors.New("usage: coxswain health --data-dir DIR")}
			}
			o, err := newOperator(c, orPackaged(c, dataDirDefault))
			if err != nil {
				return err
			}
			ctx, cancel := context.WithTimeout(context.Background(), healthTimeout)
			defer cancel()
			request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://coxswain/readyz", nil)
			if err != nil {
				return err
			}
			response, err := o.http.Do(request)
			if err = o.unreachable(err); errors.As(err, new(noServerError)) {
				return fmt.Errorf("not ready: no response from the server for data directory %s: it is starting or not running", o.dir)
			} else if err != nil {
				return err
			}
			defer response.Body.Close()
			answer, err := io.ReadAll(io.LimitReader(response.Body, healthAnswerMax))
			if err == nil && response.StatusCode != http.StatusOK {
				err = errors.New(strings.TrimSpace(string(answer)))
			}
			if err != nil {
				return err
			}
			_, err = c.App.Writer.Write(answer)
			return err
		},
	}
}
