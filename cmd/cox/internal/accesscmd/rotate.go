package accesscmd

import (
	"cmp"
	"fmt"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
	"github.com/coxswain-io/coxswain/internal/base/usertext"
)

const extensionAdvice = "outside namespaces a rotation keeps the token's expiry; " +
	"an administrator can issue another with cox user token USER --name NEW"

type RotatedRecord struct {
	Token string `json:"token"`  // the new secret
	EndMS int64  `json:"end_ms"` // its expiry time
}

func (r *RotatedRecord) PrintText(o *render.Output) { o.Printf("%s\n", r.Token) }

func rotateToken(c *command.Call) error {
	lifetime, _, err := c.Duration("lifetime")
	if err != nil {
		return err
	}
	grace := client.TokenGraceDefault
	if text, given := c.Values["grace"]; given {
		if grace, err = usertext.Duration(text); err != nil { // unlike other durations, --grace may be zero
			return c.Misuse("--grace: %v", err)
		}
	}
	cl, err := c.Client()
	if err != nil {
		return err
	}
	ctx, cancel := c.RequestContext()
	defer cancel()
	lifetime = cmp.Or(lifetime, client.TokenLifetimeDefault)
	granted, err := cl.RotatedLifetime(ctx, c.Values["name"], lifetime)
	if err != nil {
		return err
	}
	expiry := time.Now().Add(granted)
	token, err := cl.RotateToken(ctx, c.Values["name"], lifetime, grace)
	if token.Reveal() == "" {
		return err
	}
	if err != nil {
		err = fmt.Errorf("the printed secret may have replaced the previous one; keep both: %w", err)
	}
	record := &RotatedRecord{Token: token.Reveal(), EndMS: expiry.UnixMilli()}
	date := expiry.UTC().Format(time.RFC3339)
	if granted == lifetime {
		c.Out.Note("the new secret expires at %s", date)
	} else {
		c.Out.Note("the new secret expires at %s, earlier than requested: %s", date, extensionAdvice)
	}
	return cmp.Or(c.Print(record), err)
}
