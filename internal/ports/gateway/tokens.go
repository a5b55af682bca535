package gateway

import (
	"cmp"
	"net/http"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/ports/gateway/openapi"
)

var tokenRoutes = []route{{
	method: "POST", path: "/v1/token", summary: "rotate the caller's token and return its new secret",
	params: []param{
		{"name", "token to rotate; by default the one in the Authorization header", openapi.String},
		{"lifetime", "validity of the new secret (default and maximum 2160h)", openapi.String},
		{"grace", "remaining validity of the previous secret (default 1h)", openapi.String},
	},
	id: "rotateToken", answer: postToken,
	returns: []response{{http.StatusOK, mediaJSON, tokenJSON{}}},
}}

type tokenJSON struct {
	Token     string `json:"token"`               // the secret
	EndMS     int64  `json:"end_ms"`              // expiry time in Unix milliseconds
	Shortened bool   `json:"shortened,omitempty"` // the lifetime is shorter than requested
}

func postToken(r *request) error {
	lifetime, hasLifetime, lifetimeErr := r.duration("lifetime")
	grace, hasGrace, graceErr := r.duration("grace")
	if err := cmp.Or(lifetimeErr, graceErr); err != nil {
		return err
	}
	if !hasLifetime {
		lifetime = client.TokenLifetimeDefault
	}
	if !hasGrace {
		grace = client.TokenGraceDefault
	}
	granted, err := r.client.RotatedLifetime(r.ctx, r.query.Get("name"), lifetime)
	if err != nil {
		return err
	}
	expiry := time.Now().Add(granted)
	token, err := r.client.RotateToken(r.ctx, r.query.Get("name"), lifetime, grace)
	if err != nil {
		return err
	}
	return r.reply(http.StatusOK, tokenJSON{token.Reveal(), expiry.UnixMilli(), granted < lifetime})
}
