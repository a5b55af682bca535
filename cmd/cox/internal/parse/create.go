package parse

import "github.com/coxswain-io/coxswain/client"

// Creation lists the options of create, both as a command and as a transaction operation.
// [Command.Creation] interprets them.
var Creation = []Option{
	Flag("s", "sequential", "append a ten-digit sequence number to the name"),
	Flag("e", "ephemeral", "delete the node when this session ends; it cannot have children"),
	Flag("c", "container", "delete the node when its last child is deleted"),
	Setting("t", "ttl", "TTL", "delete the node once it is childless and unmodified for TTL, such as 10s"),
	Flag("p", "parents", "create missing parents in the same transaction"),
	Flag("", "container-parents", "create missing parents as container nodes"),
	Flag("", "if-absent", "succeed without changes if the node exists"),
}

// Creation returns the selected create options. It rejects conflicting ones.
func (c *Command) Creation() ([]client.CreateOption, error) {
	switch {
	case c.Has("container") && (c.Has("ephemeral") || c.Has("sequential")):
		return nil, c.Misuse("-c excludes -e and -s")
	case c.Has("ttl") && (c.Has("ephemeral") || c.Has("container")):
		return nil, c.Misuse("-t excludes -e and -c")
	case c.Has("if-absent") && c.Has("sequential"):
		return nil, c.Misuse("--if-absent cannot be used with -s: a sequential node always gets a new name")
	}
	var options []client.CreateOption
	for _, o := range []struct {
		long string
		of   func() client.CreateOption
	}{
		{"sequential", client.Sequential}, {"ephemeral", client.Ephemeral}, {"container", client.Container},
		{"parents", client.Parents}, {"container-parents", client.ContainerParents}, {"if-absent", client.IfAbsent},
	} {
		if c.Has(o.long) {
			options = append(options, o.of())
		}
	}
	if c.Has("ttl") {
		ttl, err := Duration(c.Values["ttl"])
		if err != nil {
			return nil, c.Misuse("-t: %v", err)
		}
		options = append(options, client.TTL(ttl))
	}
	return options, nil
}
