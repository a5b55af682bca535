// Package pemfile reads certificates and keys for clients and servers. Unlike encoding/pem it
// accepts what editors and shells add (byte order marks, UTF-16, CR line endings, indentation, a
// missing newline between concatenated files), and it reports a damaged block instead of skipping it.
package pemfile
