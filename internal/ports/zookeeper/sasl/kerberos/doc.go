// Package kerberos implements the server side of the SASL GSSAPI mechanism (RFC 4752) with AES
// session keys (RFC 4121). It needs only a keytab and never contacts a KDC.
//
// This is the only package that imports gokrb5. That library panics on some malformed input, so
// the entry points here turn panics into errors.
package kerberos
