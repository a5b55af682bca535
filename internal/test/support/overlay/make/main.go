// Command make writes the overlay of a set and prints the path of its overlay.json:
//
//	go test -overlay "$(go run ./internal/test/support/overlay/make deterministic)" -tags deterministic ./internal/test/simulation
//	go build -overlay "$(go run ./internal/test/support/overlay/make wallclock)" ./cmd/coxswain
package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/coxswain-io/coxswain/internal/test/support/overlay"
)

func main() {
	dir := flag.String("dir", "", "write it below this `directory` (default: the user's cache)")
	flag.Parse()
	path, err := write(*dir, flag.Args())
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	fmt.Println(path)
}

func write(dir string, args []string) (string, error) {
	set, err := named(strings.Join(args, " "))
	if err != nil {
		return "", err
	}
	if dir == "" {
		cache, err := os.UserCacheDir()
		if err != nil {
			return "", err
		}
		dir = filepath.Join(cache, "coxswain-overlay")
	}
	tree, err := overlay.Find()
	if err != nil {
		return "", err
	}
	return tree.Write(dir, set)
}

func named(set string) ([]overlay.Replacement, error) {
	switch set {
	case "deterministic":
		return overlay.Deterministic()
	case "wallclock":
		return overlay.WallClock(), nil
	}
	return nil, errors.New("want the name of a set: deterministic or wallclock")
}
