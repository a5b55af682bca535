package main

// under returns a verb's run function that calls run with the path of the first argument, NAME. A
// relative NAME is resolved under root, and an omitted one stands for root.
func under(root string, run func(c *call, path string) error) func(*call) error {
	return func(c *call) error {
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
