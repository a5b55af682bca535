package parse

import "github.com/coxswain-io/coxswain/access"

// ACL parses comma-separated SCHEME:NAME:PERMISSIONS entries. It returns nil for "none".
func (c *Command) ACL(text string) (access.List, error) {
	if text == "none" {
		return nil, nil
	}
	list, err := access.ParseList(text)
	if err != nil {
		return nil, c.Misuse("%v", err)
	}
	return list, nil
}
