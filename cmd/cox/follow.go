package main

import "github.com/coxswain-io/coxswain/client"

// follow calls show at the start and after each change, until Ctrl-C, which is not an error. show
// returns a channel that is closed at the next change, or an error to stop.
func (c *call) follow(cl *client.Client, what string, show func() (<-chan struct{}, error)) error {
	status := c.report(cl, what)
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
			case <-c.ctx.Done():
				return nil
			}
		}
	}
}

// renewingClient returns a client that, in a single command, replaces an expired session. It is for
// commands that hold nothing, or only registrations that are recreated automatically.
func (c *call) renewingClient() (*client.Client, error) {
	c.shell.renew = c.shell.mode == oneShot
	return c.client()
}
