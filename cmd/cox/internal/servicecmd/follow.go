package servicecmd

import (
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
)

// follow calls show once at the start and again after each change. It returns nil on Ctrl-C. show
// returns a channel that is closed at the next change, or an error that ends follow. what names the
// activity in notes about the connection.
func follow(c *command.Call, cl *client.Client, what string, show func() (<-chan struct{}, error)) error {
	status := c.Report(cl, what)
	for {
		changed, err := show()
		if err != nil {
			return err
		}
		for waiting := true; waiting; {
			select {
			case <-changed:
				waiting = false
			case <-status.Changed():
			case <-c.Ctx.Done():
				return nil
			}
		}
	}
}
