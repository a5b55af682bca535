package holdcmd

import (
	"math"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
	"github.com/coxswain-io/coxswain/internal/schema/layout"
	"github.com/coxswain-io/coxswain/recipes"
)

func ObserveVerb() *command.Verb {
	return &command.Verb{
		Name: "observe", Args: "NAME", ArgsMin: 1, ArgsMax: 1, Paths: 1,
		Options: []parse.Option{
			parse.Flag("", "leader", "omit periods without a leader"),
			parse.Setting("", "count", "NUMBER", "exit after this many results"),
			parse.Setting("", "since", "ZXID", "resume after this transaction (\"at …\" in earlier output); 0 replays from the start"),
		},
		TimeoutPerRequest: true, Group: "Coordination",
		Summary: "follow the leader of an election",
		Details: `Prints the current leader and every later term, across reconnects and new sessions. If the history
since ZXID has been compacted, it warns that terms may be missing. NAME is resolved as in elect.
Periods without a leader are also printed; use --leader in scripts that wait for one.
With cox -r, the first result is a stale read, so --count 1 works without a quorum.

  observe scheduler
  cox observe --leader --count 1 --json scheduler
  cox observe --since 0x1f scheduler`,
		Run: runObserve,
	}
}

// TermRecord describes a leader's term, or a period without a leader.
type TermRecord struct {
	Term    uint64 `json:"term,omitempty"`    // the leader's term; absent if there is no leader
	Session string `json:"session,omitempty"` // the ID of the leader's session
	Node    string `json:"node,omitempty"`    // the path of the leader's node
	At      string `json:"at"`                // the zxid of the reported state
	Missed  bool   `json:"missed,omitempty"`  // true if leaders or values may have been skipped since the previous line
	*render.DataJSON

	of recipes.Term
}

func newTermRecord(t recipes.Term) *TermRecord {
	r := &TermRecord{At: t.At.String(), Missed: t.Missed, of: t}
	if t.Zxid != 0 {
		data := render.NewDataJSON(t.Value)
		r.Term, r.Session, r.Node, r.DataJSON = uint64(t.Zxid), t.Session.String(), t.Path, &data
	}
	return r
}

func (r *TermRecord) PrintText(o *render.Output) {
	if r.Missed {
		o.Printf("some terms may be missing here\n")
	}
	if r.Term == 0 {
		o.Printf("nobody leads (at %s)\n", r.At)
		return
	}
	o.Printf("term %d  session %s (at %s) = %s\n", r.Term, r.Session, r.At, string(r.of.Value))
}

func runObserve(c *command.Call) error {
	path, err := c.PathOf(c.Args[0], layout.ElectionsRoot)
	if err != nil {
		return err
	}
	count, err := c.Number("count", math.MaxInt, math.MaxInt)
	if err != nil {
		return err
	}
	var options []recipes.ObserveOption
	z, ok, err := c.Zxid("since")
	if err != nil {
		return err
	}
	if ok {
		options = append(options, recipes.ObserveAfter(recipes.Term{At: z}))
	}
	if !ok {
		err := c.IfStale(func(read *command.Call) error {
			term, printed, err := printStaleTerm(read, path)
			if printed {
				count--
			}
			options = append(options, recipes.ObserveAfter(term))
			return err
		})
		if err != nil || count == 0 {
			return err
		}
	}
	c.RenewSession()
	cl, err := c.Client()
	if err != nil {
		return err
	}
	ctx, cancel := c.RequestContext()
	observation, err := recipes.NewElection(cl, path).Observe(ctx, options...)
	cancel()
	if err != nil {
		return err
	}
	defer observation.Close()
	return printTerms(c, cl, observation, count)
}

// printStaleTerm prints the election's current term using a stale read, which works without a
// quorum. It is used for cox -r.
func printStaleTerm(c *command.Call, path string) (term recipes.Term, printed bool, err error) {
	cl, err := c.Client()
	if err == nil {
		ctx, cancel := c.RequestContext()
		defer cancel()
		term, _, err = recipes.NewElection(cl, path).Leader(ctx)
	}
	printed = err == nil && (term.Zxid != 0 || !c.Has("leader"))
	if printed {
		err = c.Print(newTermRecord(term))
	}
	return term, printed, err
}

func printTerms(c *command.Call, cl *client.Client, observation *recipes.Observation, count int) error {
	status := c.Report(cl, "the observation")
	missed := false // terms may be missing before the next one that is printed
	for count > 0 {
		select {
		case <-c.Ctx.Done():
			return nil // Ctrl-C is not an error
		case <-status.Changed():
		case term, ok := <-observation.C():
			if !ok {
				return observation.Err()
			}
			missed = missed || term.Missed
			if term.Zxid == 0 && c.Has("leader") {
				continue
			}
			term.Missed, missed = missed, false
			if err := c.Print(newTermRecord(term)); err != nil {
				return err
			}
			count--
		}
	}
	return nil
}
