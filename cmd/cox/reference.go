//go:build reference

package main

import (
	"github.com/coxswain-io/coxswain/cmd/cox/internal/command"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/verbs"
)

func init() { command.PrintReference(verbs.All()) }
