package main

import (
	"context"
	"os"

	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/verbs"
)

func main() {
	os.Exit(command.Main(context.Background(), verbs.All(), os.Args, os.Stdin, os.Stdout, os.Stderr))
}
