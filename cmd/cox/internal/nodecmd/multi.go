package nodecmd

import (
	"errors"
	"fmt"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
)

func MultiVerb() *command.Verb {
	return &command.Verb{
		Name: "multi", Args: "[OPERATION; …]", ArgsMax: -1,
		Operations: true, TimeoutPerRequest: true, Group: "Transactions",
		Summary: "run several operations in one transaction",
		Details: `Supports create, set, incr, delete, deleteall, cp, mv and get, with their usual options. check PATH
requires that a node exists or, with --absent, that it does not. Add conditions with -v VERSION,
--if-czxid ZXID, --if-mzxid ZXID and --if-data DATA.

Separate operations with ";", pass each as a quoted argument, or enter one per line and finish with
"end". Each operation sees the effects of the earlier ones.

  multi create /a x; check /b -v 3; delete /c
  cox multi "create /a x" "check /b -v 3" "delete /c"
  multi
  create /a "two words"
  delete /c
  end`,
		Run: runMulti,
	}
}

type MultiRecord struct {
	Results []OpRecord `json:"results"` // one result per operation
}

type OpRecord struct {
	Op   string `json:"op"`   // the operation's name
	Path string `json:"path"` // the node's path; for `cp` and `mv`, the destination
	// Stat is the node's metadata, for `create`, `set`, `incr`, `cp` and `mv`, and for `get` if the
	// node exists.
	Stat *render.StatJSON `json:"stat,omitempty"`

	Existed          *bool  `json:"existed,omitempty"` // true or false for `get` and `create --if-absent`
	From             string `json:"from,omitempty"`    // the source of `cp` and `mv`
	Nodes            *int64 `json:"nodes,omitempty"`   // the node count of `deleteall`, `cp` and `mv`
	Value            *int64 `json:"value,omitempty"`   // the new value after `incr`
	*render.DataJSON        // for `get`, if the node exists

	result client.Result
}

func (r *MultiRecord) PrintText(o *render.Output) { printResults(o, r.Results) }

func printResults(o *render.Output, results []OpRecord) {
	for _, op := range results {
		switch op.Op {
		case "create":
			(&CreatedRecord{Path: op.Path, Existed: op.result.Existed}).PrintText(o)
		case "set":
			o.Printf("Set %s (version %d)\n", op.Path, op.Stat.Version)
		case "incr":
			o.Printf("Set %s = %d\n", op.Path, op.result.Count)
		case "delete":
			o.Printf("Deleted %s\n", op.Path)
		case "check":
			o.Printf("Checked %s\n", op.Path)
		case "get":
			if op.result.Existed {
				o.Printf("Got %s (version %d) = %s\n", op.Path, op.Stat.Version, string(op.result.Data))
			} else {
				o.Printf("Got %s: no node\n", op.Path)
			}
		case "deleteall":
			(&DeletedAllRecord{op.Path, op.result.Count, true}).PrintText(o)
		case "cp":
			(&TransferRecord{From: op.From, To: op.Path, Nodes: op.result.Count, done: "Copied"}).PrintText(o)
		case "mv":
			(&TransferRecord{From: op.From, To: op.Path, Nodes: op.result.Count, done: "Moved"}).PrintText(o)
		}
	}
}

func runMulti(c *command.Call) error {
	operations, err := readOperations(c)
	if err != nil {
		return err
	}
	if len(operations) == 0 {
		c.Out.Note("multi: no operations given; nothing was done")
	}
	cl, err := c.Client()
	if err != nil {
		return err
	}
	ctx, cancel := c.RequestContext()
	defer cancel()
	results, err := cl.Multi(ctx, clientOps(operations)...)
	refused, ok := errors.AsType[*client.Error](err)
	if ok && refused.Op != c.Name() && refused.Index < len(operations) && !errors.Is(err, client.ErrSessionExpired) {
		return &parse.OperationError{Cause: refused, Operation: fmt.Sprintf("operation %d of the multi, %s", refused.Index+1, operations[refused.Index].Text)}
	}
	if err != nil {
		return err
	}
	return c.Print(&MultiRecord{newOpRecords(operations, results)})
}

// readOperations reads the operations from the arguments, or from the lines that follow.
func readOperations(c *command.Call) ([]parse.Operation, error) {
	if len(c.Words) > 0 {
		command.WarnOfChangedJSON(c.Out, parse.Texts(c.Words)...)
		return parse.Operations(c.Words)
	}
	lines, err := c.LinesToEnd()
	if err != nil {
		return nil, err
	}
	command.WarnOfChangedJSON(c.Out, lines...)
	return parse.OperationLines(lines)
}

// clientOps extracts the client.Op of each parsed operation.
func clientOps(operations []parse.Operation) []client.Op {
	all := make([]client.Op, len(operations))
	for i, o := range operations {
		all[i] = o.Op
	}
	return all
}

// newOpRecords returns the results of operations for printing.
func newOpRecords(operations []parse.Operation, results []client.Result) []OpRecord {
	records := []OpRecord{}
	for i, r := range results {
		o := OpRecord{Op: operations[i].Name, Path: operations[i].Path, result: r}
		switch o.Op {
		case "create", "set", "incr", "cp", "mv":
			o.Stat = render.NewStatJSON(r.Stat)
		}
		switch o.Op {
		case "create":
			o.Path = r.Path
			if operations[i].IfAbsent {
				o.Existed = &r.Existed
			}
		case "get":
			o.Existed = &r.Existed
			if r.Existed {
				data := render.NewDataJSON(r.Data)
				o.DataJSON, o.Stat = &data, render.NewStatJSON(r.Stat)
			}
		case "incr":
			o.Value = &r.Count
		case "deleteall":
			o.Nodes = &r.Count
		case "cp", "mv":
			o.From, o.Path, o.Nodes = o.Path, r.Path, &r.Count
		}
		records = append(records, o)
	}
	return records
}
