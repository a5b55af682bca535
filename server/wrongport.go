package server

import (
	"bytes"
	"fmt"
	"slices"
)

// foreign is another protocol that reaches the client port by mistake.
type foreign struct {
	name   string
	advice string                   // which address to use instead
	reply  func(text string) string // encodes text in that protocol; nil if it has no such reply
}

var (
	speaksHTTP = foreign{"HTTP", "the HTTP API is served on --http-addr, and health, status and metrics on --admin-addr", func(text string) string {
		return fmt.Sprintf("HTTP/1.1 400 Bad Request\r\nContent-Type: text/plain; charset=utf-8\r\nContent-Length: %d\r\nConnection: close\r\n\r\n%s", len(text), text)
	}}
	speaksTLS       = foreign{"TLS", "TLS is off; enable it with --tls-cert and --tls-key", nil}
	speaksRaft      = foreign{"the Raft protocol", "--members and members add need the server's --raft-addr", nil}
	speaksZooKeeper = foreign{"ZooKeeper's protocol", "ZooKeeper clients must connect to --zookeeper-addr", nil}
	speaksFourWords = foreign{"ZooKeeper's four-letter words", "GET /status and /metrics on --admin-addr show the server's state",
		func(text string) string { return text }}
)

// httpMethods and fourLetterWords are the first four bytes that HTTP clients and ZooKeeper's
// monitoring tools send.
var (
	httpMethods     = []string{"GET ", "HEAD", "POST", "PUT ", "DELE", "OPTI", "PATC", "CONN", "TRAC", "PRI "}
	fourLetterWords = []string{"conf", "cons", "crst", "dirs", "dump", "envi", "gtmk", "hash", "isro", "mntr", "ruok", "srst", "srvr", "stat", "stmk", "wchc", "wchp", "wchs"}
)

// foreignLength recognizes another protocol by its first four bytes, or returns nil.
func foreignLength(head []byte) *foreign {
	if len(head) < 4 {
		return nil
	}
	switch word := string(head[:4]); {
	case slices.Contains(httpMethods, word):
		return &speaksHTTP
	case slices.Contains(fourLetterWords, word):
		return &speaksFourWords
	case word[:3] == "CXR":
		return &speaksRaft
	case word[:2] == "\x16\x03":
		return &speaksTLS
	}
	return nil
}

// foreignHello recognizes a ZooKeeper connect request: a frame of 44 or 45 bytes with version 0.
func foreignHello(body []byte) *foreign {
	if (len(body) == 44 || len(body) == 45) && bytes.HasPrefix(body, make([]byte, 4)) {
		return &speaksZooKeeper
	}
	return nil
}
