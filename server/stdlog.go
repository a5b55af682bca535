package server

import (
	"fmt"
	"log"
	"os"
	"strings"
)

// Importing capnslog, a dependency of the Raft library, redirects the standard logger. This undoes
// that for programs and tests that embed a server.
func init() {
	if strings.HasPrefix(fmt.Sprintf("%T", log.Writer()), "capnslog.") {
		log.SetFlags(log.LstdFlags)
		log.SetOutput(os.Stderr)
	}
}
