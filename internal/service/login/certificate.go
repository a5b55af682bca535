package login

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"fmt"
	"slices"
	"strings"

	"github.com/coxswain-io/coxswain/access"
)

// subjectIDs returns the identities that a certificate proves: its subject as ZooKeeper formats it
// and, if that differs, as Go formats it. ACLs written by earlier releases use the Go form. Names
// that an ACL cannot contain are omitted.
func subjectIDs(cert *x509.Certificate) (ids []access.ID) {
	var decoded pkix.RDNSequence
	var raw []attributeSET
	for _, subject := range []any{&decoded, &raw} {
		if rest, err := asn1.Unmarshal(cert.RawSubject, subject); err != nil || len(rest) > 0 {
			return nil
		}
	}
	for _, name := range []string{javaName(raw), decoded.String()} {
		if id := (access.ID{Scheme: access.X509, Name: name}); id.Valid(true) {
			ids = append(ids, id)
		}
	}
	return slices.Compact(ids)
}

// attributeSET is a relative distinguished name. encoding/asn1 decodes it as a SET because the type
// name ends in SET.
type attributeSET []struct {
	Type  asn1.ObjectIdentifier
	Value asn1.RawValue
}

// keywords maps the OIDs of attribute types to their names in RFC 2253, section 2.3.
var keywords = map[string]string{
	"2.5.4.3": "CN", "2.5.4.6": "C", "2.5.4.7": "L", "2.5.4.8": "ST", "2.5.4.9": "STREET", "2.5.4.10": "O",
	"2.5.4.11": "OU", "0.9.2342.19200300.100.1.25": "DC", "0.9.2342.19200300.100.1.1": "UID",
}

// javaName formats a subject like Java's X500Principal.getName.
func javaName(subject []attributeSET) string {
	var names []string
	for _, set := range slices.Backward(subject) {
		var attributes []string
		for _, a := range set {
			key, value := a.Type.String(), fmt.Sprintf("#%x", a.Value.FullBytes)
			if keyword, known := keywords[key]; known {
				key = keyword
				var text string
				if _, err := asn1.Unmarshal(a.Value.FullBytes, &text); err == nil {
					value = escapeValue(text)
				}
			}
			attributes = append(attributes, key+"="+value)
		}
		names = append(names, strings.Join(attributes, "+"))
	}
	return strings.Join(names, ",")
}

func escapeValue(value string) string {
	var escaped strings.Builder
	start, end := len(value)-len(strings.TrimLeft(value, " \r")), len(strings.TrimRight(value, " \r"))
	for i, r := range value {
		switch {
		case r == 0:
			escaped.WriteString(`\00`)
		case i < start || i >= end || strings.ContainsRune(`,=+<>#;"\`, r):
			escaped.WriteString(`\` + string(r))
		default:
			escaped.WriteRune(r)
		}
	}
	return escaped.String()
}
