package kerberos

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jcmturner/gokrb5/v8/keytab"
	"github.com/jcmturner/gokrb5/v8/messages"

	"github.com/coxswain-io/coxswain/internal/base/wholefile"
)

// Keytab holds the keys of a service.
type Keytab struct{ keys keytab.Keytab }

// LoadKeytab reads the keys of principal, whose realm may be omitted. "*" selects all keys.
func LoadKeytab(file, principal string) (*Keytab, error) {
	data, err := wholefile.Read(file)
	if err != nil {
		return nil, err
	}
	k, err := parseKeytab(data, principal)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	return k, nil
}

func parseKeytab(data []byte, principal string) (_ *Keytab, err error) {
	defer recoverMalformed(&err)
	var all keytab.Keytab
	// Do not pass on the library's error, which can contain the keys.
	if all.Unmarshal(data) != nil {
		return nil, errors.New("not a keytab, or truncated")
	}
	k := new(Keytab)
	for _, e := range all.Entries {
		switch principal {
		case "*", e.Principal.String(), strings.Join(e.Principal.Components, "/"):
			k.keys.Entries = append(k.keys.Entries, e)
		}
	}
	if len(k.keys.Entries) == 0 {
		return nil, fmt.Errorf("no key for principal %q; list the keys with klist -k", principal)
	}
	return k, nil
}

// Includes reports whether k has every key of other.
func (k *Keytab) Includes(other *Keytab) bool {
	type key struct {
		principal, value string
		kind             int32
	}
	held := map[key]bool{}
	for _, e := range k.keys.Entries {
		held[key{e.Principal.String(), string(e.Key.KeyValue), e.Key.KeyType}] = true
	}
	for _, e := range other.keys.Entries {
		if !held[key{e.Principal.String(), string(e.Key.KeyValue), e.Key.KeyType}] {
			return false
		}
	}
	return true
}

// open decrypts ticket and returns a keytab with the key that fits, or all keys if none does. It
// ignores key versions, because keytabs made for Active Directory often have the wrong one.
func (k *Keytab) open(ticket *messages.Ticket) *keytab.Keytab {
	for _, e := range k.keys.Entries {
		if e.Key.KeyType == ticket.EncPart.EType && e.Principal.Realm == ticket.Realm &&
			slices.Equal(e.Principal.Components, ticket.SName.NameString) && ticket.Decrypt(e.Key) == nil {
			one := keytab.New()
			e.KVNO = uint32(ticket.EncPart.KVNO)
			one.Entries = append(one.Entries, e)
			return one
		}
	}
	return &k.keys
}

var errMalformed = errors.New("malformed Kerberos data")

func recoverMalformed(err *error) {
	if recover() != nil {
		*err = errMalformed
	}
}
