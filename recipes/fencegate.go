package recipes

import (
	"context"
	"errors"
	"fmt"

	"github.com/coxswain-io/coxswain/client"
)

// A FenceGate protects an external resource, such as a file, device or API, from processes that
// have lost their lock. It records the highest fencing token ([Hold.Fence]) seen for each resource
// and rejects lower tokens.
//
// A holder paused for longer than its session timeout may resume after its lock was reassigned, and
// only the recipient of its requests can stop it. Because tokens increase, the gate rejects the old
// holder once it has seen the new holder. Until then the old holder is admitted. That is harmless
// if the action affects only that resource, because the result is the same as if the old holder had
// acted just before losing the lock.
//
// The gate never admits a token after a higher token, unless both tokens are shared. Shared holders
// hold the lock concurrently and may act in any order. A stale reader is therefore admitted until
// the gate sees a later writer. If all holders are shared, as with a [Semaphore], no holder is ever
// rejected. Use one lock per resource; tokens from different locks are not comparable.
//
// Prefer checking tokens in the resource itself, for example with a token column and "UPDATE …
// WHERE token <= $1". Znodes need no gate; use [Hold.Commit]. If all actions pass through one
// process, a [MemoryGate] makes the check and action atomic. Otherwise use a [ZnodeGate].
type FenceGate interface {
	// Admit checks the token of an exclusive holder, such as a writer or leader. It returns a
	// [FencedError] if any higher token, shared or exclusive, has been admitted. A token may be
	// admitted repeatedly.
	Admit(ctx context.Context, resource string, token client.Zxid) error

	// AdmitShared checks the token of a shared holder, such as a reader. It rejects the token if a
	// higher exclusive token has been admitted.
	AdmitShared(ctx context.Context, resource string, token client.Zxid) error
}

// ErrFenced is wrapped by every [FencedError].
var ErrFenced = errors.New("stale fencing token")

// A FencedError reports that a [FenceGate] rejected a token because a later holder has superseded
// it. Retrying does not help.
type FencedError struct {
	Resource string
	Token    client.Zxid // rejected token; 0 is never valid
	Highest  client.Zxid // highest token seen, or a [MemoryGate]'s initial minimum
}

// Error returns a one-line message naming the resource and both tokens.
func (e *FencedError) Error() string {
	return fmt.Sprintf("%v: %s has seen %d, this one is %d", ErrFenced, e.Resource, uint64(e.Highest), uint64(e.Token))
}

// Unwrap returns [ErrFenced].
func (e *FencedError) Unwrap() error { return ErrFenced }

// marks holds the highest exclusive and shared tokens admitted for a resource.
type marks struct {
	Alone  client.Zxid `json:"alone"`
	Shared client.Zxid `json:"shared,omitempty"`
}

func (m marks) highest() client.Zxid { return max(m.Alone, m.Shared) }

// admit returns m updated with token, or a [FencedError] if the token is stale.
func (m marks) admit(resource string, token client.Zxid, shared bool) (marks, error) {
	bound := m.highest()
	if shared {
		bound = m.Alone
	}
	if token == 0 || token < bound {
		return m, &FencedError{Resource: resource, Token: token, Highest: bound}
	}
	if shared {
		m.Shared = max(m.Shared, token)
	} else {
		m.Alone = token
	}
	return m, nil
}
