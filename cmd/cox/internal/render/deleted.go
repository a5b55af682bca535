package render

// DeletedRecord is the output of delete and config delete.
type DeletedRecord struct {
	Path string `json:"path"` // the path that was deleted
}

func (r *DeletedRecord) PrintText(o *Output) {
	// Print only on a terminal. For scripts, the exit status is enough.
	if o.Terminal {
		o.Printf("Deleted %s\n", r.Path)
	}
}
