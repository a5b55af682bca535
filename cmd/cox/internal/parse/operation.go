package parse

import (
	"fmt"
	"slices"
	"strings"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
)

// operationSyntaxes lists the operations allowed in a transaction. Each takes options like those of
// the command with the same name.
var operationSyntaxes = []*Syntax{
	{Name: "create", Args: "PATH [DATA] [ACL]", ArgsMin: 1, ArgsMax: 3, Paths: 1, Options: Creation},
	{Name: "set", Args: "PATH DATA", ArgsMin: 2, ArgsMax: 2, Paths: 1, Options: Guards},
	{Name: "incr", Args: "PATH", ArgsMin: 1, ArgsMax: 1, Paths: 1, Options: []Option{By}},
	{Name: "delete", Args: "PATH", ArgsMin: 1, ArgsMax: 1, Paths: 1, Options: Guards},
	{Name: "check", Args: "PATH", ArgsMin: 1, ArgsMax: 1, Paths: 1, Options: slices.Concat(Guards, []Option{Flag("", "absent", "require that the node does not exist")})},
	{Name: "get", Args: "PATH", ArgsMin: 1, ArgsMax: 1, Paths: 1},
	{Name: "deleteall", Args: "PATH", ArgsMin: 1, ArgsMax: 1, Paths: 1, Options: Guards},
	{Name: "cp", Args: "FROM TO", ArgsMin: 2, ArgsMax: 2, Paths: 2, Options: Guards},
	{Name: "mv", Args: "FROM TO", ArgsMin: 2, ArgsMax: 2, Paths: 2, Options: Guards},
}

// operationSyntax returns the syntax of the named operation, or nil if there is none.
func operationSyntax(name string) *Syntax {
	if i := slices.IndexFunc(operationSyntaxes, func(s *Syntax) bool { return s.Name == name }); i >= 0 {
		return operationSyntaxes[i]
	}
	return nil
}

// Operation is one operation of a transaction.
type Operation struct {
	Op       client.Op
	Name     string // create, set, incr, delete, check, get, deleteall, cp or mv
	Path     string // the first path argument
	Text     string // the source text, truncated for error messages
	IfAbsent bool   // create --if-absent
}

// Operations parses operations from the words of a command line. If the first word is a bare
// operation name, the words form operations separated by ";". Otherwise each word is parsed as a
// line of operations.
func Operations(words []Word) ([]Operation, error) {
	if len(words) > 0 && operationSyntax(words[0].Text) != nil {
		return splitOperations(words)
	}
	return OperationLines(Texts(words))
}

// OperationLines reads operations from lines, each of which may have several.
func OperationLines(lines []string) (all []Operation, err error) {
	for _, line := range lines {
		words, err := Split(line)
		if err != nil {
			return nil, &UsageError{Text: "invalid operation: " + err.Error()}
		}
		operations, err := splitOperations(words)
		if err != nil {
			return nil, err
		}
		all = append(all, operations...)
	}
	return all, nil
}

// splitOperations splits at every ";" that stands alone or ends an unquoted word.
func splitOperations(words []Word) ([]Operation, error) {
	var all []Operation
	var one []Word
	add := func() error {
		if len(one) == 0 {
			return nil
		}
		o, err := parseOperation(one)
		all, one = append(all, o), nil
		return err
	}
	for _, w := range words {
		text, ends := strings.CutSuffix(w.Text, ";")
		if !w.Bare || !ends {
			one = append(one, w)
			continue
		}
		if text != "" {
			one = append(one, Word{text, true})
		}
		if err := add(); err != nil {
			return nil, err
		}
	}
	return all, add()
}

func parseOperation(words []Word) (Operation, error) {
	s := operationSyntax(words[0].Text)
	if s == nil {
		text := fmt.Sprintf("unknown operation %q: want create, set, incr, delete, check, get, deleteall, cp or mv", words[0].Text)
		if words[0].Text == "put" {
			text = "a transaction has no put: create --if-absent PATH; set PATH DATA does the same"
		}
		return Operation{}, &UsageError{Text: text}
	}
	c, err := s.Parse(words[1:])
	if err != nil {
		return Operation{}, err
	}
	o := Operation{Name: s.Name, Path: c.Args[0], Text: operationText(words), IfAbsent: c.Has("if-absent")}
	o.Op, err = c.op()
	return o, err
}

// operationText formats an operation for error messages, quoting words as needed.
func operationText(words []Word) string {
	var parts []string
	for _, w := range words {
		if w.Bare && !strings.HasSuffix(w.Text, ";") {
			parts = append(parts, w.Text)
		} else {
			parts = append(parts, Quote(w.Text))
		}
	}
	return clip(strings.Join(parts, " "))
}

// op converts a parsed transaction operation into a [client.Op].
func (c *Command) op() (client.Op, error) {
	path := c.Args[0]
	if c.syntax.Name == "create" {
		options, err := c.Creation()
		var data []byte
		if len(c.Args) > 1 {
			data = []byte(c.Args[1])
		}
		if len(c.Args) > 2 && err == nil {
			var list access.List
			list, err = c.ACL(c.Args[2])
			options = append(options, client.WithACL(list))
		}
		return client.CreateOp(path, data, options...), err
	}
	if c.syntax.Name == "incr" {
		by, err := c.Increment()
		return client.IncrOp(path, by, client.OrCreate(client.Parents())), err
	}
	guard, err := c.Guard()
	if err != nil {
		return client.Op{}, err
	}
	switch c.syntax.Name {
	case "set":
		return client.SetOp(path, []byte(c.Args[1]), guard...), nil
	case "delete":
		return client.DeleteOp(path, guard...), nil
	case "check":
		if !c.Has("absent") {
			return client.CheckOp(path, guard...), nil
		}
		if len(guard) > 0 {
			return client.Op{}, c.Misuse("--absent cannot be used with other conditions")
		}
		return client.AbsentOp(path), nil
	case "get":
		return client.GetOp(path), nil
	case "deleteall":
		return client.DeleteTreeOp(path, guard...), nil
	case "cp":
		return client.CopyTreeOp(path, c.Args[1], guard...), nil
	}
	return client.MoveTreeOp(path, c.Args[1], guard...), nil
}
