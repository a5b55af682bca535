package client

import (
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"unique"

	"github.com/coxswain-io/coxswain/wire"
)

// A token is text that a process passes to another or saves across a restart. It is the base64
// encoding of a version, a token kind, fixed-length fields, and a CRC-32C of all three. The
// checksum detects truncation and typos, not forgery.

// tokenVersion is the only token format version that this package reads and writes.
const tokenVersion = 1

// tokenKind identifies a token's type, so that one type cannot be parsed as another.
type tokenKind byte

const (
	handoverToken tokenKind = 'H'
	writeToken    tokenKind = 'W'
)

// tokenRim is the number of bytes around the fields: version, kind, checksum.
const tokenRim = 6

// secret holds a session password in a token and hides it from fmt. fmt does not call the
// formatting methods of unexported fields, so a Format method would not hide the password. A
// pointer does, because fmt prints it as an address. However, with a verb that is invalid for
// pointers, fmt follows the pointer one level, so the password is stored behind two pointers. Equal
// passwords share a handle, so tokens are comparable. The zero value is the zero password.
type secret struct {
	handle unique.Handle[unique.Handle[wire.Password]]
}

func secretOf(p wire.Password) secret {
	if p == (wire.Password{}) {
		return secret{}
	}
	return secret{unique.Make(unique.Make(p))}
}

func (s secret) password() wire.Password {
	if s == (secret{}) {
		return wire.Password{}
	}
	return s.handle.Value().Value()
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// ErrBadToken means that an encoded [Handover] or [WriteID] is malformed, truncated or corrupt.
var ErrBadToken = errors.New("invalid token")

// seal encodes fields as a token of the given kind.
func seal(kind tokenKind, fields []byte) []byte {
	raw := append([]byte{tokenVersion, byte(kind)}, fields...)
	raw = binary.BigEndian.AppendUint32(raw, crc32.Checksum(raw, castagnoli))
	return base64.RawURLEncoding.AppendEncode(nil, raw)
}

// unseal decodes a token and returns its fields, which must be fieldBytes long. Errors never
// include the text, which is secret.
func unseal(kind tokenKind, text []byte, fieldBytes int) ([]byte, error) {
	if want := base64.RawURLEncoding.EncodedLen(tokenRim + fieldBytes); len(text) != want {
		return nil, fmt.Errorf("%w: got %d characters, expected %d; it may be truncated", ErrBadToken, len(text), want)
	}
	raw, err := base64.RawURLEncoding.Strict().AppendDecode(nil, text)
	if err != nil || len(raw) != tokenRim+fieldBytes {
		return nil, fmt.Errorf("%w: invalid base64", ErrBadToken)
	}
	body, sum := raw[:len(raw)-4], binary.BigEndian.Uint32(raw[len(raw)-4:])
	switch {
	case crc32.Checksum(body, castagnoli) != sum:
		return nil, fmt.Errorf("%w: checksum mismatch", ErrBadToken)
	case body[0] != tokenVersion:
		return nil, fmt.Errorf("%w: it has version %d, this client reads version %d", ErrBadToken, body[0], tokenVersion)
	case tokenKind(body[1]) != kind:
		return nil, fmt.Errorf("%w: wrong token type", ErrBadToken)
	}
	return body[2:], nil
}
