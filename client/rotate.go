package client

import (
	"context"
	"crypto/sha256"
	"slices"
	"time"

	"github.com/coxswain-io/coxswain/internal/base/tokentext"
	"github.com/coxswain-io/coxswain/wire"
)

// Defaults that cox and the HTTP API pass to [Client.RotateToken].
const (
	TokenLifetimeDefault = 90 * 24 * time.Hour
	TokenGraceDefault    = time.Hour
)

// RotateToken replaces the secret of one of the user's own tokens and returns the new secret, which
// is valid for lifetime, at most 90 days. An empty name selects the token that c logged in with. A
// client that logged in with a token can rotate only that token.
//
// Rotation extends a token's expiry only if the user is a member of a namespace. For other users
// the token keeps its expiry. The previous secret stays valid for grace, but not past its original
// expiry or the new secret's expiry. A client that logs in with the previous secret cannot rotate
// the token again. [Client.RotatedLifetime] reports how long the new secret will last.
//
// It can fail with [ErrNoAuth] or [ErrBadArguments]. If the rotation may still take effect, the new
// secret is returned with the error; keep both secrets.
func (c *Client) RotateToken(ctx context.Context, name string, lifetime, grace time.Duration) (Secret, error) {
	const op = "rotate token"
	who, err := c.WhoAmI(ctx)
	if err != nil {
		return Secret{}, err
	}
	token := tokentext.New(who.User)
	cl := c.newCall(&wire.Request{Kind: wire.RotateToken, Rotation: wire.Rotation{
		Name: name, Hash: sha256.Sum256([]byte(token)), LifetimeMS: lifetime.Milliseconds(), GraceMS: min(grace, lifetime).Milliseconds(),
	}})
	if err := c.ask(ctx, cl, op, "", &readOptions{}); NotApplied(err) {
		return Secret{}, err
	} else if err != nil {
		return NewSecret(token), err
	}
	return NewSecret(token), c.decoded(cl, op, "", wire.DecodeEmpty(cl.Result))
}

// RotatedLifetime returns how long the secret from [Client.RotateToken] would last: lifetime, or
// less if the user cannot extend the token. Call it before RotateToken, because a rotation without
// a grace period logs c out. It returns zero if there is no such token.
func (c *Client) RotatedLifetime(ctx context.Context, name string, lifetime time.Duration) (time.Duration, error) {
	info, err := c.access(ctx, "rotated lifetime", &wire.Request{Path: "/"})
	if err != nil {
		return 0, err
	}
	for _, token := range slices.Backward(info.Tokens) { // the newest secret is the last
		switch {
		case name != "" && name != token.Name:
		case token.EndMS == 0:
			return lifetime, nil
		default:
			return max(0, min(lifetime, time.Until(time.UnixMilli(token.EndMS)))), nil
		}
	}
	return 0, nil
}
