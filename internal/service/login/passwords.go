package login

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"strings"
	"sync"
	"time"

	"golang.org/x/crypto/argon2"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/base/sleep"
	"github.com/coxswain-io/coxswain/internal/base/tokentext"
	"github.com/coxswain-io/coxswain/wire"
)

const (
	// queueMax is the maximum number of distinct passwords that are queued or being hashed. At the
	// default cost, hashing that many takes about a second.
	queueMax = 32

	// waitMax is how long a password may be queued for hashing. The client must get its response
	// within the handshake timeout.
	waitMax = 2500 * time.Millisecond

	// rememberedMax is the maximum number of users whose correct password is cached.
	rememberedMax = 100_000
)

// errHashingBusy is returned if the hashing queue is full, a password has waited for waitMax, or the
// Door is closed.
var errHashingBusy = busy("too many concurrent logins; retry or try another server")

// sum is an HMAC under a random per-process key. Without the key, it cannot be used to guess a
// password.
type sum [sha256.Size]byte

// passwords checks passwords, one at a time.
type passwords struct {
	key  [32]byte
	turn chan struct{} // capacity 1: semaphore held while hashing
	rest time.Time     // when the next hash may begin; guarded by turn

	mu    sync.Mutex
	right map[sum]sum  // each user's last accepted password, keyed by user
	wrong map[sum]bool // passwords known to be wrong; keyed like checking below
	// checking holds the checks in progress, keyed by the HMAC of user, stored hash and password.
	checking map[sum]*check
	slow     slowdown
}

// A check is a password verification in progress. Several clients may wait for its result.
type check struct {
	done  chan struct{} // closed when the fields below are set
	right bool
	err   error
}

func (p *passwords) init(now func() time.Time) {
	rand.Read(p.key[:]) // never returns an error: crypto/rand crashes instead
	p.turn = make(chan struct{}, 1)
	p.right, p.wrong, p.checking = map[sum]sum{}, map[sum]bool{}, map[sum]*check{}
	p.slow.init(now)
}

// sumOf returns the HMAC of parts. Each part is prefixed with its length, so that different lists
// never produce the same input.
func (p *passwords) sumOf(parts ...string) (s sum) {
	h := hmac.New(sha256.New, p.key[:])
	var length [8]byte
	for _, part := range parts {
		binary.BigEndian.PutUint64(length[:], uint64(len(part)))
		h.Write(length[:])
		h.Write([]byte(part))
	}
	h.Sum(s[:0])
	return s
}

// A visitor identifies the source of a login attempt. user is the HMAC of the user name, which need
// not exist, and place is the HMAC of that name and the client's address.
type visitor struct{ user, place sum }

// visitor returns the source of a. All addresses in an IPv6 /64 network count as one, because a
// single host usually controls the whole network.
func (p *passwords) visitor(a Attempt) visitor {
	place := a.Addr.String()
	if a.Addr.Is6() {
		network, _ := a.Addr.Prefix(64) // cannot fail for an IPv6 address
		place = network.String()
	}
	// Count failed tokens separately, so that a revoked token does not delay password logins.
	if tokentext.Matches(a.User, string(a.Secret)) {
		place += " token"
	}
	return visitor{user: p.sumOf(a.User), place: p.sumOf(a.User, place)}
}

// mustWait returns how long a visitor has to wait before it may try again.
func (p *passwords) mustWait(v visitor) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.slow.wait(v.place)
}

// forgive resets the backoff of a visitor after a successful login.
func (p *passwords) forgive(v visitor) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.slow.forget(v.place)
}

// check reports whether password matches the stored hash phc. An empty phc stands for a user who
// does not exist or has no password, and takes just as long to check. check fails with Busy if the
// password cannot be hashed in time.
func (p *passwords) check(ctx context.Context, v visitor, phc string, password wire.Secret) (bool, error) {
	s := p.sumOf(string(v.user[:]), phc, string(password))
	p.mu.Lock()
	if right, ok := p.right[v.user]; ok && phc != "" && hmac.Equal(right[:], s[:]) {
		p.slow.forget(v.place)
		p.mu.Unlock()
		return true, nil
	}
	// Repeating a wrong password counts as only one failure, because a program with an outdated
	// password is not guessing.
	if p.wrong[s] {
		p.mu.Unlock()
		return false, nil
	}
	if c := p.checking[s]; c != nil {
		p.mu.Unlock()
		<-c.done // this wait is short, because the check is queued for at most waitMax
		return c.right, c.err
	}
	// Count the attempt as a failure until it succeeds, so that concurrent attempts cannot bypass
	// the backoff. An attempt that is rejected for overload counts too: it was compared with the
	// cached password above, so the client has learned that it does not match.
	p.slow.attempted(v.place, s)
	if len(p.checking) >= queueMax {
		p.mu.Unlock()
		return false, errHashingBusy
	}
	c := &check{done: make(chan struct{})}
	p.checking[s] = c
	p.mu.Unlock()

	c.right, c.err = p.hash(ctx, phc, password)

	p.mu.Lock()
	defer p.mu.Unlock()
	defer close(c.done)
	delete(p.checking, s)
	if c.err == nil && !c.right {
		if len(p.wrong) >= slowedMax {
			clear(p.wrong)
		}
		p.wrong[s] = true
	}
	if c.right {
		if len(p.right) >= rememberedMax {
			clear(p.right)
		}
		p.right[v.user] = s // replaces any entry for an earlier password
		p.slow.forget(v.place)
	}
	return c.right, c.err
}

// hash waits for its turn and computes the hash of a password.
func (p *passwords) hash(ctx context.Context, phc string, password wire.Secret) (right bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, waitMax)
	defer cancel()
	select {
	case p.turn <- struct{}{}:
		defer func() { <-p.turn }()
	case <-ctx.Done():
		return false, errHashingBusy
	}
	if rest := time.Until(p.rest); rest > 0 {
		_ = sleep.For(ctx, rest)
	}
	if ctx.Err() != nil {
		return false, errHashingBusy
	}
	k, err := parsePHC(phc)
	if err != nil {
		k = nobodys
	}
	begun := time.Now()
	right = k.is(password)
	// Pause for a quarter of the hashing time, to leave CPU time for connections even on one core.
	p.rest = time.Now().Add(time.Since(begun) / 4)
	return right && err == nil, nil
}

// kept is a stored argon2id password hash with its parameters.
type kept struct {
	memory, times uint32
	salt, hash    []byte
}

// nobodys is a dummy hash with the default cost, for users who do not exist or have no password. No
// password matches it.
var nobodys = kept{memory: 19456, times: 2, salt: make([]byte, 16), hash: make([]byte, 32)}

func (k *kept) is(password wire.Secret) bool {
	hash := argon2.IDKey([]byte(password), k.salt, k.times, k.memory, 1, uint32(len(k.hash)))
	return subtle.ConstantTimeCompare(hash, k.hash) == 1
}

// parsePHC reads a hash that access.ParseUser has accepted.
func parsePHC(phc string) (k kept, err error) {
	h, err := access.ParseHash(phc)
	if err != nil {
		return k, err
	}
	k.memory, k.times = h.MemoryKiB, h.Passes
	decode := func(text string) ([]byte, error) { // some tools pad the base64 text
		return base64.RawStdEncoding.DecodeString(strings.TrimRight(text, "="))
	}
	if k.salt, err = decode(h.Salt); err != nil {
		return k, err
	}
	if k.hash, err = decode(h.Hash); err == nil && len(k.hash) < 16 {
		err = errors.New("hash is shorter than 16 bytes")
	}
	return k, err
}
