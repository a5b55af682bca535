package wrongport

import (
	"bytes"
	"fmt"
	"slices"
)

// Protocol is another protocol that reaches the client port by mistake.
type Protocol struct {
	Name   string
	Advice string                   // which address to use instead
	Reply  func(text string) string // encodes text in that protocol; nil if it has no such reply
}

// The recognized protocols.
var (
	http = Protocol{"HTTP", "the HTTP API is served on --http-addr, and health, status and metrics on --admin-addr", func(text string) string {
		return fmt.Sprintf("HTTP/1.1 400 Bad Request\r\nContent-Type: text/plain; charset=utf-8\r\nContent-Length: %d\r\nConnection: close\r\n\r\n%s", len(text), text)
	}}
	TLS        = Protocol{"TLS", "TLS is off; enable it with --tls-cert and --tls-key", nil}
	raft       = Protocol{"the Raft protocol", "--members and members add need the server's --raft-addr", nil}
	zooKeeper  = Protocol{"ZooKeeper's protocol", "ZooKeeper clients must connect to --zookeeper-addr", nil}
	fourLetter = Protocol{"ZooKeeper's four-letter words", "GET /status and /metrics on --admin-addr show the server's state",
		func(text string) string { return text }}
)

// httpMethods and fourLetterWords are the first four bytes that HTTP clients and ZooKeeper's
// monitoring tools send.
var (
	httpMethods     = []string{"GET ", "HEAD", "POST", "PUT ", "DELE", "OPTI", "PATC", "CONN", "TRAC", "PRI "}
	fourLetterWords = []string{"conf", "cons", "crst", "dirs", "dump", "envi", "gtmk", "hash", "isro", "mntr", "ruok", "srst", "srvr", "stat", "stmk", "wchc", "wchp", "wchs"}
)

// FromHeader recognizes another protocol by its first four bytes, or returns nil.
func FromHeader(head []byte) *Protocol {
	if len(head) < 4 {
		return nil
	}
	switch word := string(head[:4]); {
	case slices.Contains(httpMethods, word):
		return &http
	case slices.Contains(fourLetterWords, word):
		return &fourLetter
	case word[:3] == "CXR":
		return &raft
	case word[:2] == "\x16\x03":
		return &TLS
	}
	return nil
}

// FromHello returns the ZooKeeper protocol if body looks like a ZooKeeper connect request, which
// has 44 or 45 bytes and starts with version 0. Otherwise it returns nil.
func FromHello(body []byte) *Protocol {
	if (len(body) == 44 || len(body) == 45) && bytes.HasPrefix(body, make([]byte, 4)) {
		return &zooKeeper
	}
	return nil
}
