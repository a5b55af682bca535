package main

import (
	"context"
	"os"
)

func main() {
	os.Exit(runCommandLine(context.Background(), allVerbs(), os.Args, os.Stdin, os.Stdout, os.Stderr))
}
