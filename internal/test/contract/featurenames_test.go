package contract

import "strings"

// usesPaths returns a scenario that uses each recipe under name, and looks for its node at path. In
// both, KIND stands for the recipe's directory.
func usesPaths(name, path string) func(*trial) string {
	return func(t *trial) string {
		p := t.start()
		for _, recipe := range []struct{ kind, command string }{
			{"locks", "& lock NAME"},
			{"semaphores", "& semaphore NAME"},
			{"elections", "& campaign NAME"},
			{"queues", "enqueue NAME job"},
			{"limiters", "allow NAME"},
			{"config", "set-config NAME 1"},
		} {
			command := strings.Replace(recipe.command, "NAME", strings.ReplaceAll(name, "KIND", recipe.kind), 1)
			if command[0] == '&' {
				p.send(command)
				p.await("^holding")
			} else {
				p.do(command)
			}
			if path := strings.ReplaceAll(path, "KIND", recipe.kind); t.data(path) == "absent" {
				return "no " + path
			}
		}
		return "all found"
	}
}

// nestedLimiters takes three tokens from each of two limiters that hold two, starting with the inner.
func nestedLimiters(t *trial) string {
	p := t.start()
	var results []string
	for _, name := range []string{"$N/b", "$N", "$N", "$N", "$N/b", "$N/b"} {
		results = append(results, p.try("allow "+name))
	}
	return strings.Join(results, " ")
}

func limiterOnConfiguration(t *trial) string {
	p := t.start()
	p.do(`set-config /$N {"rate":5,"burst":5}`)
	before := t.data("/$N")
	results := p.try("allow /$N") + " " + p.try("set-limit /$N")
	if t.data("/$N") != before {
		return results + " overwritten"
	}
	return results + " unchanged"
}
