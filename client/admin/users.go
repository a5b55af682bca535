package admin

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/crypto/argon2"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/base/nodepath"
	"github.com/coxswain-io/coxswain/internal/base/tokentext"
)

// Users manages a cluster's users.
type Users struct{ c *client.Client }

// UsersOf returns the [Users] for c's cluster.
func UsersOf(c *client.Client) Users { return Users{c} }

// All returns all users, sorted by name.
func (u Users) All(ctx context.Context) ([]access.UserRecord, error) {
	return all(ctx, u.c, access.UserRoot, access.ParseUser)
}

// Get returns the named user, or [client.ErrNoNode].
func (u Users) Get(ctx context.Context, name string) (access.UserRecord, error) {
	node, err := read(ctx, u.c, access.UserRoot, name)
	if err != nil {
		return access.UserRecord{}, err
	}
	return access.ParseUser(name, string(node.Data))
}

// Put creates a user or replaces the user's roles, preserving any password and tokens. All roles
// must exist; [access.AdminRole] is built in.
func (u Users) Put(ctx context.Context, name string, roles ...string) error {
	var exist []client.Op
	for _, role := range roles {
		if err := access.CheckName(role); err != nil {
			return fmt.Errorf("role: %w", err)
		}
		if role != access.AdminRole {
			exist = append(exist, client.CheckOp(nodepath.Join(access.RoleRoot, role)))
		}
	}
	return u.change(ctx, name, true, func(r *access.UserRecord) error {
		r.Roles = slices.Compact(slices.Sorted(slices.Values(roles)))
		return nil
	}, exist...)
}

// Delete removes a user, or returns [client.ErrNoNode]. The user's clients are logged out
// immediately, and their sessions time out.
func (u Users) Delete(ctx context.Context, name string) error {
	return remove(ctx, u.c, access.UserRoot, name)
}

// SetPassword changes a user's password. Hashing runs locally and takes tens of milliseconds.
// Existing sessions remain but need the new password to reconnect. Setting the current password
// again closes no connections. It returns [client.ErrNoNode] for an unknown user.
func (u Users) SetPassword(ctx context.Context, name string, password client.Secret) error {
	if password.IsZero() {
		return errors.New("the password is empty")
	}
	salt := make([]byte, 16)
	rand.Read(salt) // never fails: crypto/rand ends the process instead
	hash := hashOf(password, salt)
	return u.change(ctx, name, false, func(r *access.UserRecord) error {
		if !isHashOf(r.Password, password) {
			r.Password = hash
		}
		return nil
	})
}

// NewToken creates a token for [client.Config].Token that authenticates as user and expires after
// lifetime. Only its hash is stored, so it cannot be retrieved later. name must be unique among the
// user's tokens. It returns [client.ErrNoNode] for an unknown user.
func (u Users) NewToken(ctx context.Context, user, name string, lifetime time.Duration) (client.Secret, error) {
	if lifetime < time.Millisecond {
		return client.Secret{}, fmt.Errorf("the lifetime %v of a token is too short", lifetime)
	}
	token := tokentext.New(user)
	err := u.change(ctx, user, false, func(r *access.UserRecord) error {
		now := time.Now()
		r.Tokens = slices.DeleteFunc(r.Tokens, func(t access.Token) bool { return t.EndMS <= now.UnixMilli() })
		if slices.ContainsFunc(r.Tokens, func(t access.Token) bool { return t.Name == name }) {
			return fmt.Errorf("user %s already has a token %s; delete it first, or choose another name", user, name)
		}
		r.Tokens = append(r.Tokens, access.Token{Name: name, Hash: sha256.Sum256([]byte(token)), EndMS: now.Add(lifetime).UnixMilli()})
		return nil
	})
	if err != nil {
		return client.Secret{}, err
	}
	return client.NewSecret(token), nil
}

// DeleteToken revokes a token and closes the connections that use it. Their sessions expire unless
// they reconnect with other credentials. It returns [client.ErrNoNode] for an unknown user.
func (u Users) DeleteToken(ctx context.Context, user, name string) error {
	return u.change(ctx, user, false, func(r *access.UserRecord) error {
		before := len(r.Tokens)
		r.Tokens = slices.DeleteFunc(r.Tokens, func(t access.Token) bool { return t.Name == name })
		if len(r.Tokens) == before {
			return fmt.Errorf("user %s has no token %s", user, name)
		}
		return nil
	})
}

// change updates a user, creating it if it is missing and create is set. The operations in also are
// applied in the same transaction.
func (u Users) change(ctx context.Context, name string, create bool, f func(*access.UserRecord) error, also ...client.Op) error {
	return change(ctx, u.c, access.UserRoot, name, create, func(data string) (string, error) {
		r, err := access.ParseUser(name, data)
		if err != nil {
			return "", err
		}
		if err := f(&r); err != nil {
			return "", err
		}
		_, err = access.ParseUser(name, r.String())
		return r.String(), err
	}, also...)
}

// The Argon2id cost of password hashing, in KiB of memory and in passes. The server repeats the
// hashing at login, so the cost is kept to the minimum that OWASP recommends.
const (
	hashMemoryKiB = 19 << 10
	hashPasses    = 2
)

// isHashOf reports whether phc is a hash of password at the current cost.
func isHashOf(phc string, password client.Secret) bool {
	h, err := access.ParseHash(phc)
	if err != nil {
		return false
	}
	salt, err := base64.RawStdEncoding.DecodeString(h.Salt)
	return err == nil && hashOf(password, salt) == phc
}

// hashOf returns the Argon2id hash of password in the PHC string format ("$argon2id$v=...").
func hashOf(password client.Secret, salt []byte) string {
	hash := argon2.IDKey([]byte(password.Reveal()), salt, hashPasses, hashMemoryKiB, 1, 32)
	b64 := base64.RawStdEncoding.EncodeToString
	return fmt.Sprintf("$argon2id$v=%d$m=%d,t=%d,p=1$%s$%s", argon2.Version, hashMemoryKiB, hashPasses, b64(salt), b64(hash))
}
