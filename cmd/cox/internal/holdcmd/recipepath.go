package holdcmd

import "github.com/coxswain-io/coxswain/cmd/cox/internal/command"

// Under returns a verb's run function that calls run with the path of the first argument, NAME. A
// relative NAME is resolved under root, and an omitted one stands for root.
func Under(root string, run func(c *command.Call, path string) error) func(*command.Call) error {
	return func(c *command.Call) error {
		if len(c.Args) == 0 {
			return run(c, root)
		}
		path, err := c.PathOf(c.Args[0], root)
		if err != nil {
			return err
		}
		return run(c, path)
	}
}
