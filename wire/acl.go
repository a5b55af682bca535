package wire

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/coxswain-io/coxswain/access"
	"github.com/coxswain-io/coxswain/znode"
)

// aclEntriesMax limits the entries decoded from an ACL. It is higher than the limit for a valid
// ACL, so that a somewhat longer ACL still decodes and is rejected by the tree with InvalidACL,
// rather than being treated as a malformed message.
const aclEntriesMax = 1 << 10

// storedACLEntriesMax replaces aclEntriesMax for an ACL in a snapshot, which can be longer. A
// request may have 128 entries, and each entry with the scheme "auth" expands to one entry per
// identity of the client. Below feature level 7, the expanded ACL can exceed aclEntriesMax.
const storedACLEntriesMax = 128 * identitiesMax

// Secret is a password or token. Like [Password], it is redacted when printed.
type Secret string

// String returns "[redacted]".
func (s Secret) String() string { return redacted }

// Format writes "[redacted]" for every verb.
func (s Secret) Format(f fmt.State, _ rune) { _, _ = io.WriteString(f, redacted) }

// MarshalText returns "[redacted]".
func (s Secret) MarshalText() ([]byte, error) { return []byte(redacted), nil }

// GoString returns "[redacted]".
func (s Secret) GoString() string { return redacted }

// AppendACL appends an access control list: nil, or an array of [perms, scheme, name].
func AppendACL(dst []byte, l access.List) []byte {
	if len(l) == 0 {
		return AppendNil(dst)
	}
	dst = AppendArray(dst, len(l))
	for _, e := range l {
		dst = AppendUint(AppendArray(dst, 3), uint64(e.Perms))
		dst = appendID(dst, e.ID)
	}
	return dst
}

func appendID(dst []byte, id access.ID) []byte {
	return AppendString(AppendString(dst, id.Scheme), id.Name)
}

// ACL reads an access control list. It returns nil for nil or an empty array.
func (d *Decoder) ACL() (l access.List) { return d.acl(aclEntriesMax) }

func (d *Decoder) acl(entriesMax int) (l access.List) {
	if d.Nil() {
		return nil
	}
	for range d.Array(0, entriesMax) {
		f := d.Fields(3)
		var e access.Entry
		if f.Next() {
			e.Perms = access.Perms(d.Choice())
		}
		if f.Next() {
			e.ID.Scheme = d.String()
		}
		if f.Next() {
			e.ID.Name = d.String()
		}
		f.End()
		if d.Err() != nil {
			return nil
		}
		l = append(l, e)
	}
	return l
}

// AppendIdentity appends a client's authenticated identity, as stored in the log and snapshots:
// [user, super, [scheme, name]…].
func AppendIdentity(dst []byte, i *access.Identity) []byte {
	fields := optional(2+len(i.IDs), 1, i.Credential != "")
	dst = AppendArray(dst, optional(fields, 1, i.Pooled))
	dst = AppendString(dst, i.User)
	dst = AppendBool(dst, i.Super)
	for _, id := range i.IDs {
		dst = appendID(AppendArray(dst, 2), id)
	}
	if i.Credential != "" {
		dst = appendID(AppendArray(dst, 2), access.ID{Scheme: credentialScheme, Name: i.Credential})
	}
	if i.Pooled {
		dst = appendID(AppendArray(dst, 2), access.ID{Scheme: pooledScheme})
	}
	return dst
}

// credentialScheme is the scheme of a pseudo-ID that stores [access.Identity].Credential among an
// encoded identity's IDs. Older releases would treat it as a real ID, so it is written to logs and
// snapshots only at feature level 7 and above.
const credentialScheme = "credential"

// pooledScheme encodes [access.Identity].Pooled in the same way, since feature level 13.
const pooledScheme = "pooled"

// identitiesMax is the maximum number of fields in an identity.
const identitiesMax = 64

// Identity reads an identity encoded by [AppendIdentity].
func (d *Decoder) Identity() (i access.Identity) {
	n := d.Array(2, identitiesMax)
	i.User, i.Super = d.String(), d.Bool()
	for range n - 2 {
		f := d.Fields(2)
		var id access.ID
		if f.Next() {
			id.Scheme = d.String()
		}
		if f.Next() {
			id.Name = d.String()
		}
		f.End()
		if d.Err() != nil {
			return access.Identity{}
		}
		switch id.Scheme {
		case credentialScheme:
			i.Credential = id.Name
		case pooledScheme:
			i.Pooled = true
		default:
			i.IDs = append(i.IDs, id)
		}
	}
	return i
}

// AppendGetACLReply appends a GetACL reply frame. l is nil if the node has no ACL.
func AppendGetACLReply(dst []byte, xid Xid, zxid znode.Zxid, l access.List, stat *znode.Stat) []byte {
	dst, mark := BeginReply(dst, xid, zxid)
	return EndFrame(AppendStat(AppendACL(AppendArray(dst, 2), l), stat), mark)
}

// DecodeACL decodes the result of a GetACL.
func DecodeACL(result []byte) (l access.List, stat znode.Stat, err error) {
	d := NewDecoder(result)
	f := d.Fields(2)
	if f.Next() {
		l = d.ACL()
	}
	if f.Next() {
		stat = d.Stat()
	}
	f.End()
	return l, stat, d.End()
}

// AccessInfo is the result of an Access request: an identity and whether it has a permission.
type AccessInfo struct {
	Identity access.Identity
	Required bool   // the cluster requires a login
	Allowed  bool   // the requested permission is granted
	Why      string // why it is granted or denied

	// Roles and Namespaces are set only if no permission was requested.
	Roles      []string
	Namespaces []string // see [access.Caller.Namespaces]

	// Tokens lists the tokens that the client can rotate. Older servers omit it.
	Tokens []TokenLimit

	Closed []string // see [access.Mode]
}

// TokenLimit is the latest expiry that a rotation can give a token.
type TokenLimit struct {
	Name  string
	EndMS int64 // 0 if there is no limit
}

// AppendAccessReply appends an Access reply frame.
func AppendAccessReply(dst []byte, xid Xid, zxid znode.Zxid, a *AccessInfo) []byte {
	dst, mark := BeginReply(dst, xid, zxid)
	var lists [][]string
	hasTokens := len(a.Tokens)+len(a.Closed) > 0
	if len(a.Roles)+len(a.Namespaces) > 0 || hasTokens {
		lists = [][]string{a.Roles, a.Namespaces}
	}
	fields := optional(optional(4+len(lists), 1, hasTokens), 1, len(a.Closed) > 0)
	dst = AppendIdentity(AppendArray(dst, fields), &a.Identity)
	dst = AppendString(AppendBool(AppendBool(dst, a.Required), a.Allowed), a.Why)
	for _, names := range lists {
		dst = AppendString(dst, strings.Join(names, " "))
	}
	if hasTokens {
		dst = AppendArray(dst, len(a.Tokens))
		for _, t := range a.Tokens {
			dst = AppendInt(AppendString(AppendArray(dst, 2), t.Name), t.EndMS)
		}
	}
	if len(a.Closed) > 0 {
		dst = AppendArray(dst, len(a.Closed))
		for _, root := range a.Closed {
			dst = AppendString(dst, root)
		}
	}
	return EndFrame(dst, mark)
}

func (d *Decoder) tokenLimit() (t TokenLimit) {
	f := d.Fields(2)
	if f.Next() {
		t.Name = d.String()
	}
	if f.Next() {
		t.EndMS = d.Int()
	}
	f.End()
	return t
}

// DecodeAccess decodes the result of an Access.
func DecodeAccess(result []byte) (a AccessInfo, err error) {
	d := NewDecoder(result)
	f := d.Fields(1)
	if f.Next() {
		a.Identity = d.Identity()
	}
	if f.Next() {
		a.Required = d.Bool()
	}
	if f.Next() {
		a.Allowed = d.Bool()
	}
	if f.Next() {
		a.Why = d.String()
	}
	for _, names := range []*[]string{&a.Roles, &a.Namespaces} {
		if f.Next() {
			*names = slices.Collect(strings.FieldsSeq(d.String()))
		}
	}
	if f.Next() {
		tokens := d.Fields(0)
		for tokens.Next() {
			a.Tokens = append(a.Tokens, d.tokenLimit())
		}
		tokens.End()
	}
	if f.Next() {
		closed := d.Fields(0)
		for closed.Next() {
			a.Closed = append(a.Closed, d.String())
		}
		closed.End()
	}
	f.End()
	return a, d.End()
}
