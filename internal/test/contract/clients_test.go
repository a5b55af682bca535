package contract

import (
	"flag"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/coxswain-io/coxswain/internal/test/support/generated"
)

var update = flag.Bool("update", false, "regenerate the manual's table of features by client")

// A feature is a row of the client contract: a scenario, and what a user sees at its end.
type feature struct {
	name   string // of the subtest
	text   string // in the manual, which is true of each client that has no difference
	run    func(*trial) string
	want   string
	differ []difference
}

// A difference declares that some clients lack a feature, and why.
type difference struct {
	in     []language
	want   string // what they do instead; "" if the scenario cannot be written for them
	reason string // for the manual
}

func (f feature) differenceIn(l language) difference {
	for _, d := range f.differ {
		if slices.Contains(d.in, l) {
			return d
		}
	}
	return difference{want: f.want}
}

// trialsMax limits the concurrent trials. They mostly wait, so -parallel would allow too few.
const trialsMax = 12

func TestClients(t *testing.T) {
	commands := buildPrograms(t)
	slots := make(chan struct{}, trialsMax)
	var trials sync.WaitGroup
	defer trials.Wait()
	for _, f := range features {
		for _, l := range languages {
			want := f.differenceIn(l).want
			if want == "" {
				continue
			}
			slots <- struct{}{}
			trials.Go(func() {
				defer func() { <-slots }()
				t.Run(f.name+"/"+strings.Trim(string(l), "`"), func(t *testing.T) {
					if got := f.run(newTrial(t, commands[l])); got != want {
						t.Errorf("%s: got %q, want %q", f.text, got, want)
					}
				})
			})
		}
	}
}

func TestFeatureTable(t *testing.T) {
	table, notes := "| Feature |", []string{}
	for _, l := range languages {
		table += " " + string(l) + " |"
	}
	table += "\n|---|" + strings.Repeat("---|", len(languages)) + "\n"
	for _, f := range features {
		table += "| " + f.text + " |"
		for _, l := range languages {
			d := f.differenceIn(l)
			if d.in == nil {
				table += " yes |"
				continue
			}
			if d.reason == "" || d.want == f.want {
				t.Errorf("%s: the difference in %s needs a reason and another result", f.name, l)
			}
			if !slices.Contains(notes, d.reason) {
				notes = append(notes, d.reason)
			}
			cell := "no"
			if d.want == "" {
				cell = "n/a"
			}
			table += fmt.Sprintf(" %s (%d) |", cell, slices.Index(notes, d.reason)+1)
		}
		table += "\n"
	}
	table += "\n"
	for i, note := range notes {
		table += fmt.Sprintf("%d. %s\n", i+1, note)
	}
	generated.Regions(t, "../../../docs/clients.md", map[string]string{"features by client": table}, *update)
}
