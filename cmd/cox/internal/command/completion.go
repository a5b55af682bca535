package command

import (
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
	"github.com/coxswain-io/coxswain/internal/frontend/completion"
)

func completionVerb() *Verb {
	return &Verb{
		Name: "completion", Args: "bash|zsh|fish", ArgsMin: 1, ArgsMax: 2,
		Choices: []string{"bash", "zsh", "fish"}, TimeoutPerRequest: true, Group: "Help",
		Summary: "print a shell completion script",
		Details: `Load the script from your shell's startup file. Paths are completed from the servers given on the
command line or in COXSWAIN_SERVERS.

  source <(cox completion bash)          in ~/.bashrc
  source <(cox completion zsh)           in ~/.zshrc, after compinit
  cox completion fish | source           in ~/.config/fish/config.fish`,
		Run: runCompletion,
	}
}

type completionRecord struct {
	Completion string `json:"completion"` // the completion script
}

func (r *completionRecord) PrintText(o *render.Output) { o.PrintBytes([]byte(r.Completion)) }

func runCompletion(c *Call) error {
	text, known := completion.Script(c.Args[0], "cox", false)
	switch {
	case known && len(c.Args) == 1:
		return c.Print(&completionRecord{text})
	case c.Args[0] != "line" || len(c.Args) != 2:
		return c.Misuse("completion supports bash, zsh and fish")
	}
	_, candidates, _ := c.shell.complete(c.Args[1], len(c.Args[1]))
	for _, candidate := range candidates {
		c.Out.Printf("%s\n", candidate)
	}
	return c.Out.Flush()
}
