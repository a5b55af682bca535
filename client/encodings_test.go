package client_test

import (
	"crypto/tls"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"

	"github.com/coxswain-io/coxswain/client"
	"github.com/coxswain-io/coxswain/internal/test/support/certificates"
)

// TestFileEncodings runs the Go client through the table that the Python and TypeScript tests use.
func TestFileEncodings(t *testing.T) {
	var table struct {
		Password, Token string
		Files           []struct {
			Encoding, Newline string
			Mark, Valid       bool
		}
	}
	read := func(file string) string {
		content, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		return string(content)
	}
	if err := json.Unmarshal([]byte(read("../internal/test/clients/testdata/encodings.json")), &table); err != nil {
		t.Fatal(err)
	}
	encodings := map[string]encoding.Encoding{
		"utf-8":    unicode.UTF8,
		"utf-16le": unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM),
		"utf-16be": unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM),
	}
	plain := certificates.NewAuthority(t, "ca").IssueClient(t, t.TempDir(), "app")
	ca, cert, key := read(plain.CA), read(plain.Cert), read(plain.Key)
	want, err := client.LoadTLS(plain.CA, plain.Cert, plain.Key)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range table.Files {
		t.Run(fmt.Sprintf("%s,mark=%t,%q", c.Encoding, c.Mark, c.Newline), func(t *testing.T) {
			save := func(text string) string {
				if c.Mark {
					text = "\ufeff" + text
				}
				text, err := encodings[c.Encoding].NewEncoder().String(strings.ReplaceAll(text, "\n", c.Newline))
				if err != nil {
					t.Fatal(err)
				}
				file := filepath.Join(t.TempDir(), "file")
				if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
					t.Fatal(err)
				}
				return file
			}
			for _, secret := range []string{table.Password, table.Token} {
				got, err := client.ReadSecret(save(secret + "\nignored\n"))
				if (err == nil) != c.Valid || c.Valid && got.Reveal() != secret {
					t.Errorf("ReadSecret = %q, %v; the file contains %q", got.Reveal(), err, secret)
				}
			}
			both := save(key + cert)
			for i, files := range [][3]string{
				{save(ca), plain.Cert, plain.Key},
				{plain.CA, save(cert), plain.Key},
				{plain.CA, plain.Cert, save(key)},
				{plain.CA, both, both},
			} {
				got, err := client.LoadTLS(files[0], files[1], files[2])
				if (err == nil) != c.Valid || c.Valid && !sameTLS(got, want) {
					t.Errorf("LoadTLS, variant %d: %v; want the same credentials only from valid files", i, err)
				}
			}
		})
	}
}

func sameTLS(a, b *tls.Config) bool {
	return a.RootCAs.Equal(b.RootCAs) && reflect.DeepEqual(a.Certificates[0].Certificate, b.Certificates[0].Certificate)
}
