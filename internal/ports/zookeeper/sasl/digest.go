package sasl

import (
	"cmp"
	"crypto/md5"
	"crypto/rand"
	"crypto/subtle"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"unicode"
)

const (
	// ZooKeeper hard-codes the realm and service.
	digestRealm = "zk-sasl-md5"
	digestURI   = "zookeeper/" + digestRealm

	digestResponseBytesMax = 4096 // RFC 2831, section 2.1.2
)

// digestExchange implements DIGEST-MD5 (RFC 2831). Its single-use nonce prevents replays.
type digestExchange struct {
	passwords map[string]string
	nonce     string
	user      string // as claimed by the client
}

func (e *digestExchange) step(token []byte) (challenge []byte, name string, err error) {
	if e.nonce == "" {
		e.nonce = rand.Text()
		const format = `realm=%q,nonce=%q,qop="auth",charset=utf-8,algorithm=md5-sess`
		return fmt.Appendf(nil, format, digestRealm, e.nonce), "", nil
	}
	d, err := parseDirectives(string(token))
	switch {
	case err != nil:
		return nil, "", err
	case d["nonce"] != e.nonce || d["nc"] != "00000001" || d["cnonce"] == "":
		return nil, "", errors.New("DIGEST-MD5: wrong or replayed nonce")
	case cmp.Or(d["qop"], "auth") != "auth":
		return nil, "", errors.New("DIGEST-MD5: only qop=auth is supported")
	case d["realm"] != digestRealm || !strings.EqualFold(d["digest-uri"], digestURI):
		return nil, "", errors.New("DIGEST-MD5: the response is not for " + digestURI)
	}
	user := d["username"]
	e.user = user
	password, known := e.passwords[user]
	// Try the credentials in both encodings. Java hashes them in Latin-1 where possible, as the RFC
	// requires, but kazoo always hashes them in UTF-8.
	for _, login := range [][2]string{{latin1(user), latin1(password)}, {user, password}} {
		want := d.proof(login[0], login[1], "AUTHENTICATE")
		if subtle.ConstantTimeCompare([]byte(want), []byte(d["response"])) == 1 && known {
			return []byte("rspauth=" + d.proof(login[0], login[1], "")), user, nil
		}
	}
	return nil, "", fmt.Errorf("DIGEST-MD5: unknown user %.64q or wrong password", user)
}

// directives are the fields of a client's response.
type directives map[string]string

var (
	directive  = regexp.MustCompile(`^([\w-]+)\s*=\s*(?:"((?:[^"\\]|\\.)*)"|([^\s,"]*))\s*(?:,[\s,]*|$)`)
	quotedPair = regexp.MustCompile(`\\(.)`)
)

func parseDirectives(text string) (directives, error) {
	if len(text) > digestResponseBytesMax {
		return nil, errors.New("DIGEST-MD5: response too long")
	}
	d := directives{}
	for text = strings.TrimSpace(text); text != ""; {
		m := directive.FindStringSubmatch(text)
		if m == nil {
			return nil, errors.New("DIGEST-MD5: malformed response")
		}
		key := strings.ToLower(m[1])
		if _, duplicate := d[key]; duplicate {
			return nil, fmt.Errorf("DIGEST-MD5: duplicate directive %.32q", key)
		}
		d[key], text = quotedPair.ReplaceAllString(m[2], "$1")+m[3], text[len(m[0]):]
	}
	return d, nil
}

// proof computes the response-value of RFC 2831, section 2.1.2.1.
func (d directives) proof(user, password, method string) string {
	secret := md5.Sum([]byte(user + ":" + d["realm"] + ":" + password))
	a1 := []string{string(secret[:]), d["nonce"], d["cnonce"]}
	if id, ok := d["authzid"]; ok {
		a1 = append(a1, id)
	}
	return hexMD5(hexMD5(a1...), d["nonce"], d["nc"], d["cnonce"], "auth", hexMD5(method, d["digest-uri"]))
}

func hexMD5(fields ...string) string {
	return fmt.Sprintf("%x", md5.Sum([]byte(strings.Join(fields, ":"))))
}

// latin1 returns s in ISO 8859-1, or unchanged if that cannot represent it.
func latin1(s string) string {
	var encoded []byte
	for _, r := range s {
		if r > unicode.MaxLatin1 {
			return s
		}
		encoded = append(encoded, byte(r))
	}
	return string(encoded)
}
