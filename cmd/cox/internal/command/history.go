package command

import "github.com/coxswain-io/coxswain/cmd/cox/internal/render"

func historyVerb() *Verb {
	return &Verb{
		Name:     "history",
		atPrompt: true, Group: "Session",
		offline: true,
		Summary: "list recent commands",
		Details: `Commands are numbered from the start of this shell; pass a number to redo. The arrow keys and Ctrl-R
also recall commands from earlier runs. Lines that start with a space are not saved.

  history`,
		Run: runHistory,
	}
}

type historyRecord struct {
	Commands []historyEntry `json:"commands"` // the earlier commands
}

type historyEntry struct {
	Number  int    `json:"number"`  // the number to pass to `redo`
	Command string `json:"command"` // the command line
}

func (r *historyRecord) PrintText(o *render.Output) {
	for _, e := range r.Commands {
		o.Printf("%d - %s\n", e.Number, e.Command)
	}
}

func runHistory(c *Call) error {
	r := &historyRecord{Commands: []historyEntry{}}
	commands := c.shell.history.commands
	for i := max(0, len(commands)-historyShown); i < len(commands); i++ {
		r.Commands = append(r.Commands, historyEntry{i + 1, commands[i]})
	}
	return c.Print(r)
}
