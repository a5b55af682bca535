package access

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/coxswain-io/coxswain/internal/base/printable"
)

// Identity schemes.
const (
	World  = "world"  // everyone: world:anyone
	Auth   = "auth"   // stands for the identities of the client that sets the ACL, except its address
	User   = "user"   // a cluster user, logged in with a password, token or certificate
	Digest = "digest" // ZooKeeper's: user:base64(SHA-1(user:password))
	IP     = "ip"     // client address or network: 10.1.2.3, 10.0.0.0/8, fd00::/8
	X509   = "x509"   // client certificate subject
	// SASL is the DIGEST-MD5 user or mapped Kerberos principal of a ZooKeeper client.
	SASL = "sasl"
)

// ID is an identity in one of the schemes.
type ID struct{ Scheme, Name string }

// Anyone is the identity that matches every client.
var Anyone = ID{World, "anyone"}

// String returns scheme and name, joined by a colon.
func (id ID) String() string { return id.Scheme + ":" + id.Name }

// Valid reports whether an ACL can contain id. strict selects the current rules; old logs are
// replayed without them.
func (id ID) Valid(strict bool) bool {
	if strict {
		return id.fault(&currentRules) == ""
	}
	return id.fault(&legacyRules) == ""
}

// fault returns an error message clause that explains why id is invalid in an ACL, or "" if it is
// valid.
func (id ID) fault(rules *listRules) string {
	if len(id.Name) > rules.idBytesMax {
		return fmt.Sprintf("has a name of %d bytes, the limit is %d", len(id.Name), rules.idBytesMax)
	}
	if !utf8.ValidString(id.Name) {
		return "has a name that is not valid UTF-8"
	}
	if rules.nextEntry(id.String()+":") >= 0 {
		return "has a name that would be read as several entries"
	}
	if id.Scheme == Auth || !slices.Contains(rules.schemes, id.Scheme) {
		last := len(rules.schemes) - 1
		return "has an unknown scheme; there are " + strings.Join(rules.schemes[:last], ", ") + " and " + rules.schemes[last]
	}
	switch id.Scheme {
	case World:
		if id != Anyone {
			return "is unknown; everybody is world:anyone"
		}
	case User:
		if err := CheckName(id.Name); err != nil {
			return "names no user: " + err.Error()
		}
	case Digest:
		if user, hash, ok := strings.Cut(id.Name, ":"); !ok || user == "" && !rules.emptyDigestUser || hash == "" || strings.Contains(hash, ":") {
			return "must be digest:USER:HASH"
		}
	case IP:
		if _, ok := parsePrefix(id.Name); !ok {
			return "must be ip:ADDRESS or ip:ADDRESS/BITS"
		}
	case X509:
		if id.Name == "" {
			return "names no subject"
		}
	case SASL:
		if id.Name == "" {
			return "names no principal"
		}
	}
	return ""
}

// has reports whether id matches the client identity own.
func (id ID) has(own ID) bool {
	if id.Scheme != own.Scheme {
		return false
	}
	if id.Scheme != IP || id.Name == own.Name {
		return id.Name == own.Name
	}
	prefix, ok := parsePrefix(id.Name)
	addr, err := netip.ParseAddr(own.Name)
	return ok && err == nil && prefix.Contains(addr.Unmap().WithZone(""))
}

// parsePrefix parses an address or network. An IPv4-mapped IPv6 address is treated as IPv4.
func parsePrefix(text string) (netip.Prefix, bool) {
	if addr, err := netip.ParseAddr(text); err == nil {
		addr = addr.Unmap()
		return netip.PrefixFrom(addr, addr.BitLen()), addr.Zone() == ""
	}
	p, err := netip.ParsePrefix(text)
	return p, err == nil
}

// CheckName checks the name of a user or role.
func CheckName(name string) error {
	switch {
	case name == "":
		return fmt.Errorf("the name is empty")
	case len(name) > nameBytesMax:
		return fmt.Errorf("the name has %d bytes, the limit is %d", len(name), nameBytesMax)
	case name == "." || name == "..":
		return fmt.Errorf("%s is no name", printable.Quote(name))
	}
	for i := range len(name) {
		switch c := name[i]; {
		case 'a' <= c && c <= 'z', 'A' <= c && c <= 'Z', '0' <= c && c <= '9', strings.IndexByte("-_.@+", c) >= 0:
		default:
			return fmt.Errorf("%s has a character other than letters, digits and -_.@+", printable.Quote(name))
		}
	}
	return nil
}
