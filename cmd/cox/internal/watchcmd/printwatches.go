package watchcmd

import (
	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
	"github.com/coxswain-io/coxswain/internal/base/usertext"
)

func PrintwatchesVerb() *command.Verb {
	return &command.Verb{
		Name: "printwatches", Args: "[on|off]", ArgsMax: 1,
		Choices: []string{"on", "off"}, InSession: true, Group: "Watches",
		Summary: "turn watch event output on or off",
		Details: `Events are discarded while output is off. One-shot watches still fire and are removed.

  printwatches off`,
		Run: runPrintwatches,
	}
}

type PrintwatchesRecord struct {
	Printwatches string `json:"printwatches"` // `on` or `off`
}

func (r *PrintwatchesRecord) PrintText(o *render.Output) {
	o.Printf("printwatches is %s\n", r.Printwatches)
}

func runPrintwatches(c *command.Call) error {
	silent := &c.Watches().Silent
	// Handle the pending events under the old setting before changing it.
	c.Watches().Flush()
	if len(c.Args) > 0 {
		on, err := usertext.Bool(c.Args[0])
		if err != nil {
			return c.Misuse("printwatches takes on or off, not %q", c.Args[0])
		}
		*silent = !on
	}
	r := &PrintwatchesRecord{"on"}
	if *silent {
		r.Printwatches = "off"
	}
	return c.Print(r)
}
