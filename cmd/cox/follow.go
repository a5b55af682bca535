package main

import "github.com/coxswain-io/coxswain/client"

// follow calls show once at the start and again after each change. It returns nil on Ctrl-C. show
// returns a channel that is closed at the next change, or an error that ends follow. what names the
// activity in notes about the connection.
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
