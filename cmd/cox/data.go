package main

import (
	"os"

	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
)

// data returns a command's data, from the argument at index or, for a single command, from a file
// or standard input. ok is false if no data was given.
func (c *call) data(index int) (data []byte, ok bool, err error) {
	name := c.Values[parse.DataFile.Long]
	switch {
	case c.Has(parse.DataFile.Long) && c.shell.mode != oneShot:
		return nil, false, c.Misuse("--data-file is not available in the shell or in scripts")
	case c.Has(parse.DataFile.Long) && len(c.Args) > index:
		return nil, false, c.Misuse("the data is given twice: as an argument and as --data-file")
	case c.Has(parse.DataFile.Long):
		f, err := os.Open(name)
		if err != nil {
			return nil, false, err
		}
		defer f.Close()
		data, err := parse.ReadData(f, name)
		return data, true, err
	case len(c.Args) <= index:
		return nil, false, nil
	case c.Args[index] == "-" && c.shell.mode == oneShot:
		data, err := parse.ReadData(c.shell.in, "standard input")
		return data, true, err
	default:
		return []byte(c.Args[index]), true, nil
	}
}
