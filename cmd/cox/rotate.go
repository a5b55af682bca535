package main

import (
	"cmp"
	"fmt"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
	"github.com/coxswain-io/coxswain/internal/usertext"
)

type rotatedRecord struct {
	Token string `json:"token"`
}

func (r *rotatedRecord) PrintText(o *render.Output) { o.Printf("%s\n", r.Token) }

func (c *call) rotateToken() error {
	lifetime, _, err := c.Duration("lifetime")
	if err != nil {
		return err
	}
	grace := client.TokenGraceDefault
	if text, given := c.Values["grace"]; given {
		if grace, err = usertext.Duration(text); err != nil { // unlike other durations, it may be zero
			return c.Misuse("--grace: %v", err)
		}
	}
	cl, err := c.client()
	if err != nil {
		return err
	}
	ctx, cancel := c.requestContext()
	defer cancel()
	token, err := cl.RotateToken(ctx, c.Values["name"], cmp.Or(lifetime, client.TokenLifetimeDefault), grace)
	if token.Reveal() == "" {
		return err
	}
	if err != nil {
		err = fmt.Errorf("the printed secret may have replaced the previous one; keep both: %w", err)
	}
	return cmp.Or(c.print(&rotatedRecord{token.Reveal()}), err)
}
