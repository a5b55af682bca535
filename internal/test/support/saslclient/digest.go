package saslclient

import (
	"crypto/md5"
	"fmt"
	"strings"

	"github.com/coxswain-io/coxswain/internal/ports/zookeeper/jute"
	"github.com/coxswain-io/coxswain/internal/test/support/juteclient"
)

// LogIn authenticates a connected client. A rejection is returned as a [jute.Code].
func LogIn(c *juteclient.Client, user, password string) error {
	token := []byte{}
	for range 2 {
		reply, err := c.Do(jute.Request{Op: jute.OpSASL, Data: token})
		if err != nil {
			return err
		}
		if reply.Code != jute.CodeOK {
			return reply.Code
		}
		token = DigestResponse(reply.Data, user, password)
	}
	return nil
}

// DigestResponse responds to a challenge. It asks to act as "super", which servers must ignore.
func DigestResponse(challenge []byte, user, password string) []byte {
	_, nonce, _ := strings.Cut(string(challenge), `nonce="`)
	nonce, _, _ = strings.Cut(nonce, `"`)
	sum := func(format string, args ...any) [md5.Size]byte { return md5.Sum(fmt.Appendf(nil, format, args...)) }
	a1 := sum("%s:%s:c:super", sum("%s:zk-sasl-md5:%s", user, password), nonce)
	response := sum("%x:%s:00000001:c:auth:%x", a1, nonce, sum("AUTHENTICATE:zookeeper/zk-sasl-md5"))
	return fmt.Appendf(nil, `username=%q,realm="zk-sasl-md5",nonce=%q,nc=00000001,cnonce="c",`+
		`digest-uri="zookeeper/zk-sasl-md5",authzid="super",response=%x`, user, nonce, response)
}
