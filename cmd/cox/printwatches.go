package main

import (
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
	"github.com/coxswain-io/coxswain/internal/base/usertext"
)

func printwatchesVerb() *verb {
	return &verb{
		Syntax:  parse.Syntax{Name: "printwatches", Args: "[on|off]", ArgsMax: 1},
		choices: []string{"on", "off"}, inSession: true, group: "Watches",
		summary: "turn watch event output on or off",
		details: `Events are discarded while output is off. One-shot watches still fire and are removed.

  printwatches off`,
		run: runPrintwatches,
	}
}

type printwatchesRecord struct {
	Printwatches string `json:"printwatches"` // `on` or `off`
}

func (r *printwatchesRecord) PrintText(o *render.Output) {
	o.Printf("printwatches is %s\n", r.Printwatches)
}

func runPrintwatches(c *call) error {
	silent := &c.watches().silent
	// Handle the pending events under the old setting before changing it.
	c.watches().flush()
	if len(c.Args) > 0 {
		on, err := usertext.Bool(c.Args[0])
		if err != nil {
			return c.Misuse("printwatches takes on or off, not %q", c.Args[0])
		}
		*silent = !on
	}
	r := &printwatchesRecord{"on"}
	if *silent {
		r.Printwatches = "off"
	}
	return c.print(r)
}
