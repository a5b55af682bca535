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
	"github.com/coxswain-io/coxswain/internal/sleep"
	"github.com/coxswain-io/coxswain/internal/tokentext"
	"github.com/coxswain-io/coxswain/wire"
)

const (
	// queueMax is the largest number of different passwords that wait for their turn or are being hashed. At the usual cost that is
	// about a second.
	queueMax = 32

	// waitMax is how long a client waits for its turn. It has to get its answer within the time of a handshake.
	waitMax = 2500 * time.Millisecond

	// rememberedMax is the largest number of users whose password is remembered.
	rememberedMax = 100_000
)

// errCrowded is for a client whose turn does not come in time.
var errCrowded = busy("too many concurrent logins; retry or try another server")

// sum is a hash with the key of this process. Nobody else can compute it, or find a password by trying.
type sum [sha256.Size]byte

// passwords checks passwords, one at a time.
type passwords struct {
	key  [32]byte
	turn chan struct{} // capacity 1: who has put something in may hash
	rest time.Time     // when the next hash may begin; guarded by turn

	mu       sync.Mutex
	right    map[sum]sum    // the password that a user was last let in with, by user
	wrong    map[sum]bool   // passwords known to be wrong, keyed like checking
	checking map[sum]*check // by password, its hash and its user
	slow     slowdown
}

// check is the check of one password, for which several clients may wait.
type check struct {
	done  chan struct{} // closed when the fields below are set
	right bool
	err   error
}

func (p *passwords) init(now func() time.Time) {
	rand.Read(p.key[:]) // never fails: crypto/rand ends the process instead
	p.turn = make(chan struct{}, 1)
	p.right, p.wrong, p.checking = map[sum]sum{}, map[sum]bool{}, map[sum]*check{}
	p.slow.init(now)
}

// sumOf returns the hash of parts. Each is preceded by its length, so that no two lists have the same.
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

// visitor is a user, who may not exist, at an address.
type visitor struct{ user, place sum }

// visitor returns who makes an attempt. The hosts of an IPv6 network of 64 bits are one, because anybody has so many.
func (p *passwords) visitor(a Attempt) visitor {
	place := a.Addr.String()
	if a.Addr.Is6() {
		network, _ := a.Addr.Prefix(64) // fails for more bits than an address has
		place = network.String()
	}
	if tokentext.Matches(a.User, string(a.Secret)) { // revoked tokens must not delay the user's password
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

// forgive forgets the failures of a visitor who has logged in.
func (p *passwords) forgive(v visitor) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.slow.forget(v.place)
}

// check reports whether a password has the hash phc; an empty one stands for a user who does not exist or has no password, and takes as
// long. It returns Busy if there is no turn in time.
func (p *passwords) check(ctx context.Context, v visitor, phc string, password wire.Secret) (bool, error) {
	s := p.sumOf(string(v.user[:]), phc, string(password))
	p.mu.Lock()
	if right, ok := p.right[v.user]; ok && phc != "" && hmac.Equal(right[:], s[:]) {
		p.slow.forget(v.place)
		p.mu.Unlock()
		return true, nil
	}
	if p.wrong[s] { // a program with an old password is not guessing, so it counts once
		p.mu.Unlock()
		return false, nil
	}
	if c := p.checking[s]; c != nil {
		p.mu.Unlock()
		<-c.done // ends in time, since its own client does not wait for longer than waitMax
		return c.right, c.err
	}
	// It counts as failed until it was right: many attempts at the same time are no way around the waiting.
	// That includes attempts rejected for overload, which were compared with remembered passwords.
	p.slow.attempted(v.place, s)
	if len(p.checking) >= queueMax {
		p.mu.Unlock()
		return false, errCrowded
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
		p.right[v.user] = s // in place of the one from before the user's record has changed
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
		return false, errCrowded
	}
	if rest := time.Until(p.rest); rest > 0 {
		_ = sleep.For(ctx, rest)
	}
	if ctx.Err() != nil {
		return false, errCrowded
	}
	k, err := parsePHC(phc)
	if err != nil {
		k = nobodys
	}
	begun := time.Now()
	right = k.is(password)
	p.rest = time.Now().Add(time.Since(begun) / 4) // so that a core is enough for the connections of those who try, too
	return right && err == nil, nil
}

// kept is what is kept of a password.
type kept struct {
	memory, times uint32
	salt, hash    []byte
}

// nobodys has the usual cost. No password has this hash.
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
	decode := func(text string) ([]byte, error) { // some programs write the padding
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
