package main

import "github.com/coxswain-io/coxswain/cmd/cox/internal/render"

// deletedRecord is the output of delete and config delete.
type deletedRecord struct {
	Path string `json:"path"` // the path that was deleted
}

func (r *deletedRecord) PrintText(o *render.Output) {
	// Print only on a terminal. For scripts, the exit status is enough.
	if o.Terminal {
		o.Printf("Deleted %s\n", r.Path)
	}
}
