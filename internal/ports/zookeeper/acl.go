package zookeeper

import (
	"crypto/sha1"
	"encoding/base64"
	"strings"
	"unicode/utf8"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/jute"
	"github.com/coxswain-io/coxswain/wire"
)

// DigestID returns the identity that "user:password" credentials prove under the digest scheme.
func DigestID(credentials []byte) access.ID {
	user, _, _ := strings.Cut(string(credentials), ":")
	sum := sha1.Sum(credentials)
	return access.ID{Scheme: access.Digest, Name: user + ":" + base64.StdEncoding.EncodeToString(sum[:])}
}

// DigestIDs returns the digest identities that credentials prove. Credentials that are not valid
// UTF-8 prove two: ZooKeeper hashes them after replacing the invalid bytes, whereas ACLs written by
// earlier coxswain releases contain a hash of the raw bytes.
func DigestIDs(credentials []byte) []access.ID {
	if utf8.Valid(credentials) {
		return []access.ID{DigestID(credentials)}
	}
	var decoded []byte
	for rest := credentials; len(rest) > 0; {
		r, size := utf8.DecodeRune(rest)
		if r == utf8.RuneError && size == 1 {
			size = malformedLength(rest)
		}
		decoded, rest = utf8.AppendRune(decoded, r), rest[size:]
	}
	return []access.ID{DigestID(decoded), DigestID(credentials)}
}

// malformedLength returns how many bytes at the start of b, which is invalid UTF-8, Java replaces
// with a single U+FFFD. Java treats a truncated sequence or an encoded surrogate as one unit.
func malformedLength(b []byte) int {
	const surrogateLead = 0xed
	n := 1
	for n < len(b) && (!utf8.FullRune(b[:n+1]) || b[0] == surrogateLead && n < 3 && !utf8.RuneStart(b[n])) {
		n++
	}
	return n
}

// listOf converts a ZooKeeper ACL to the cluster's form. It returns nil for the open ACL, which
// grants everything to everyone.
func listOf(acl []jute.ACL) (access.List, wire.Code) {
	if len(acl) == 0 {
		return nil, wire.CodeInvalidACL
	}
	if len(acl) == 1 && acl[0] == jute.OpenACL {
		return nil, wire.CodeOK
	}
	list := make(access.List, len(acl))
	for i, e := range acl {
		perms := access.Perms(e.Perms) & access.All // ZooKeeper accepts and ignores other bits
		list[i] = access.Entry{Perms: perms, ID: access.ID{Scheme: strings.Clone(e.Scheme), Name: strings.Clone(e.ID)}}
	}
	return list, wire.CodeOK
}

// appendList appends list as a ZooKeeper ACL. An empty list becomes the open ACL.
func appendList(out []byte, list access.List) []byte {
	if len(list) == 0 {
		return jute.AppendACLs(out, []jute.ACL{jute.OpenACL})
	}
	out = jute.AppendCount(out, len(list))
	for _, e := range list {
		out = jute.AppendInt(out, int32(e.Perms))
		out = jute.AppendString(jute.AppendString(out, e.ID.Scheme), e.ID.Name)
	}
	return out
}
