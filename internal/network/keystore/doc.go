// Package keystore reads a server's key and trusted certificates from PEM, PKCS #12 or JKS files.
// It detects the format by content, because keytool writes PKCS #12 even to files named *.jks.
package keystore
