package nodejson

import (
	"encoding/json"

	"github.com/coxswain-io/coxswain/recipes"
)

// Version is a version of a configuration.
type Version struct {
	Path    string          `json:"path,omitempty"`
	Version int64           `json:"version"`
	Value   json.RawMessage `json:"value,omitempty"` // absent if the stored value is not JSON
	Zxid    string          `json:"zxid"`
	TimeMS  int64           `json:"time_ms"`
	By      string          `json:"by,omitempty"` // ID of the session that wrote it
	User    string          `json:"user,omitempty"`
	Comment string          `json:"comment,omitempty"`
	Error   string          `json:"error,omitempty"` // why Value is absent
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
