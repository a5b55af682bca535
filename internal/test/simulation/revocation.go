package simulation

import (
	"context"
	"errors"
	"time"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/client/admin"
)

// A revocation kills one client's session and deletes another's token. Their server learns of both
// from a snapshot.
type revocation struct {
	*catchUpRun
	killed, loggedIn *client.Client
}

const revokedUser, revokedToken = "visitor", "visit"

// prepareRevocation connects both clients to n.
func (r *catchUpRun) prepareRevocation(ctx context.Context, n *node) (*revocation, error) {
	users := admin.UsersOf(r.writer)
	if err := users.Put(ctx, revokedUser); err != nil {
		return nil, err
	}
	token, err := users.NewToken(ctx, revokedUser, revokedToken, time.Hour)
	if err != nil {
		return nil, err
	}
	v := &revocation{catchUpRun: r}
	v.killed, err = r.dialAt(ctx, n, 2*sessionTimeout)
	if err != nil {
		return nil, err
	}
	v.loggedIn, err = r.dialStale(ctx, "client", n, token)
	return v, err
}

func (v *revocation) revoke(ctx context.Context) error {
	return errors.Join(v.writer.KillSession(ctx, v.killed.Session().ID), admin.UsersOf(v.writer).DeleteToken(ctx, revokedUser, revokedToken))
}

// check checks that the server, which has caught up, serves neither client. It closes them.
func (v *revocation) check(ctx context.Context) {
	if _, _, err := v.killed.Exists(ctx, "/", client.AtLevel(client.Session)); !errors.Is(err, client.ErrSessionExpired) {
		v.fail("S8: a read in a killed session returns %v", err)
	}
	if _, _, err := v.loggedIn.Exists(ctx, "/"); !errors.Is(err, client.ErrAuthFailed) {
		v.fail("S8: a read with a deleted token returns %v", err)
	}
	v.killed.Detach()
	v.loggedIn.Detach()
}
