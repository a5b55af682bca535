package nodecmd

import (
	"errors"
	"fmt"
	"slices"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
	"github.com/coxswain-io/coxswain/internal/frontend/namespace"
)

func TxnVerb() *command.Verb {
	return &command.Verb{
		Name: "txn", Args: "[CHECK; … then OPERATION; … else OPERATION; …]", ArgsMax: -1,
		Operations: true, TimeoutPerRequest: true, Group: "Transactions",
		Summary: "run a conditional transaction",
		Details: `A condition is check PATH with -v VERSION, --if-czxid ZXID, --if-mzxid ZXID, --if-data DATA or
--absent. The "then" branch runs if every condition holds, and the "else" branch otherwise.
Operations use the multi syntax, with "then" and "else" as separate words. If an operation fails,
nothing is applied and the other branch does not run. Exits with status 1 if a condition fails and
there is no "else".

  txn check --absent /leader then create -e /leader me else get /leader
  cox txn "check /a --if-data old" then "set /a new"
  txn
  check /config -v 3
  then
  set /config "two words"
  else
  get /config
  end`,
		Run: runTxn,
	}
}

type TxnRecord struct {
	Held    bool       `json:"held"`             // true if all conditions were true
	Failed  int        `json:"failed,omitempty"` // the first false condition, counted from 1
	Results []OpRecord `json:"results"`          // one result per operation
	Zxid    string     `json:"zxid"`             // the transaction that the results reflect

	condition string // text of the failed condition
}

func (r *TxnRecord) PrintText(o *render.Output) {
	if r.Held {
		o.Printf("All conditions hold: then\n")
	} else {
		o.Printf("Condition %d does not hold, %s: else\n", r.Failed, r.condition)
	}
	printResults(o, r.Results)
}

// txnParts are the operations after if, then and else.
type txnParts [3][]parse.Operation

func runTxn(c *command.Call) error {
	parts, err := readTxnParts(c)
	if err != nil {
		return err
	}
	conditions, then, otherwise := parts[0], parts[1], parts[2]
	if len(conditions)+len(then)+len(otherwise) == 0 {
		c.Out.Note("txn: no conditions or operations given; nothing was done")
		return nil
	}
	for _, o := range conditions {
		if o.Name != "check" {
			return c.Misuse("a condition must be a check, not %s", parse.Escape(o.Text))
		}
	}
	cl, err := c.Client()
	if err != nil {
		return err
	}
	ctx, cancel := c.RequestContext()
	defer cancel()
	result, err := cl.Txn(ctx, client.If(clientOps(conditions)...).Then(clientOps(then)...).Else(clientOps(otherwise)...))
	if refused, ok := errors.AsType[*client.Error](err); ok {
		i := slices.Index([]client.Branch{client.BranchIf, client.BranchThen, client.BranchElse}, refused.Branch)
		if i >= 0 && refused.Index < len(parts[i]) {
			return &parse.OperationError{Cause: refused, Operation: fmt.Sprintf("operation %d of %q, %s", refused.Index+1, refused.Branch, parts[i][refused.Index].Text)}
		}
	}
	if err != nil {
		return err
	}
	r := &TxnRecord{Held: result.Held, Zxid: result.Zxid.String()}
	if r.Held {
		r.Results = newOpRecords(then, result.Results)
	} else {
		r.Failed, r.condition, r.Results = result.Failed+1, conditions[result.Failed].Text, newOpRecords(otherwise, result.Results)
		if len(otherwise) == 0 {
			if err := namespace.CheckCondition(ctx, cl, conditions[result.Failed].Path); err != nil {
				return err
			}
			c.SetStatus(command.ExitFailed)
		}
	}
	return c.Print(r)
}

// readTxnParts reads the operations from the arguments, or from the lines that follow.
func readTxnParts(c *command.Call) (parts txnParts, err error) {
	if len(c.Words) == 0 {
		lines, err := c.LinesToEnd()
		if err != nil {
			return parts, err
		}
		command.WarnOfChangedJSON(c.Out, lines...)
		split, err := splitParts(c, lines, func(line string) string { return line })
		for i := range split {
			if err == nil {
				parts[i], err = parse.OperationLines(split[i])
			}
		}
		return parts, err
	}
	command.WarnOfChangedJSON(c.Out, parse.Texts(c.Words)...)
	split, err := splitParts(c, c.Words, func(w parse.Word) string {
		if w.Bare {
			return w.Text
		}
		return ""
	})
	for i := range split {
		if err == nil {
			parts[i], err = parse.Operations(split[i])
		}
	}
	return parts, err
}

// splitParts splits words or lines into the if, then and else parts. keyword returns the text of an
// element to compare with those keywords.
func splitParts[T any](c *command.Call, all []T, keyword func(T) string) (parts [3][]T, err error) {
	at := 0
	for i, one := range all {
		part := slices.Index([]string{"if", "then", "else"}, keyword(one))
		switch {
		case part == 0 && i == 0:
		case part >= 0 && part <= at:
			return parts, c.Misuse("%q is misplaced: the order is CHECK; … then … else …", keyword(one))
		case part > 0:
			at = part
		default:
			parts[at] = append(parts[at], one)
		}
	}
	return parts, nil
}
