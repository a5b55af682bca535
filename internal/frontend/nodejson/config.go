package nodejson

import (
	"encoding/json"

	"github.com/coxswain-io/coxswain/recipes"
)

// Version is a version of a configuration.
type Version struct {
	Path    string `json:"path,omitempty"` // the configuration's path
	Version int64  `json:"version"`        // the version number
	// Value is the stored JSON itself, not a string that contains it; absent if it is not valid
	// JSON.
	Value   json.RawMessage `json:"value,omitempty"`
	Zxid    string          `json:"zxid"`              // the transaction that wrote it
	TimeMS  int64           `json:"time_ms"`           // the time of that write
	By      string          `json:"by,omitempty"`      // the ID of the writer's session; only from the history
	User    string          `json:"user,omitempty"`    // the writer's user; only from the history
	Comment string          `json:"comment,omitempty"` // the writer's comment; only from the history
	Error   string          `json:"error,omitempty"`   // why the value is invalid
}

// NewVersion converts v. path may be empty.
func NewVersion(path string, v *recipes.Versioned[json.RawMessage]) Version {
	c := Version{Path: path, Version: v.Version, Value: v.Value, Zxid: v.Zxid.String(), TimeMS: max(v.Time.UnixMilli(), 0), User: v.User, Comment: v.Comment}
	if v.By != 0 {
		c.By = v.By.String()
	}
	if v.Err != nil {
		c.Error = v.Err.Error()
	}
	return c
}
