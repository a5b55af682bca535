package servicecmd

import (
	"errors"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/recipes"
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

// A follower is a recipe that keeps its last state while it retries.
type follower interface {
	Err() error
	Done() <-chan struct{}
}

// checker returns a function that returns f's error once f has stopped. Until then, that function
// prints a note for each new reason that f's state is out of date.
func checker(c *command.Call, f follower) func() error {
	reported := ""
	return func() error {
		err := f.Err()
		select {
		case <-f.Done():
			return f.Err() // err may have been read before f stopped
		default:
		}
		if err == nil {
			reported = ""
		} else if text := err.Error(); text != reported && !errors.Is(err, recipes.ErrNoVersion) {
			reported = text
			c.Out.Note("%s", text)
		}
		return nil
	}
}
