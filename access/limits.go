package access

import "math"

// Limits on replicated records. They affect how entries are applied, so changing one requires a new
// feature level.
const (
	nameBytesMax = 256 // user or role name
	linesMax     = 512 // per record
	hashBytesMax = 512 // password hash
)

// listRules define which ACLs are valid at a feature level.
type listRules struct {
	schemes         []string
	idBytesMax      int
	entriesMax      int
	emptyDigestUser bool

	// These limit the entries and bytes of an ACL after each "auth" entry has been replaced by the
	// caller's identities.
	resolvedEntriesMax, resolvedBytesMax int
}

var (
	// legacyRules apply below feature level 7.
	legacyRules = listRules{
		schemes: []string{World, Auth, User, Digest, IP, X509}, idBytesMax: 256, entriesMax: 128,
		resolvedEntriesMax: math.MaxInt, resolvedBytesMax: math.MaxInt,
	}
	// currentRules apply since feature level 7. Their entry limits stay below the 1,024 entries
	// that released clients can decode.
	currentRules = listRules{
		schemes: []string{World, Auth, User, Digest, IP, X509, SASL}, idBytesMax: 1024, entriesMax: 1000,
		emptyDigestUser: true, resolvedEntriesMax: 1000, resolvedBytesMax: 64 << 10,
	}
)

// listRules returns the rules for ACLs that c sets.
func (c *Caller) listRules() *listRules {
	if c != nil && c.users == nil {
		return &legacyRules
	}
	return &currentRules
}
