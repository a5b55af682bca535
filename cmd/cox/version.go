package main

import (
	"runtime"

	"github.com/coxswain-io/coxswain/cmd/cox/internal/parse"
	"github.com/coxswain-io/coxswain/cmd/cox/internal/render"
	"github.com/coxswain-io/coxswain/internal/base/buildinfo"
)

func versionVerb() *verb {
	return &verb{
		Syntax:  parse.Syntax{Name: "version"},
		group:   "Help",
		summary: "print the version of cox",
		details: `  version`,
		run: func(c *call) error {
			build := buildinfo.Read()
			return c.print(&versionRecord{build.Version, runtime.Version(), build.Commit, build.Date})
		},
	}
}

type versionRecord struct {
	Version    string `json:"version"`     // the release
	Go         string `json:"go"`          // the Go version that built it
	Commit     string `json:"commit"`      // the source commit
	CommitDate string `json:"commit_date"` // the date of that commit
}

func (r *versionRecord) PrintText(o *render.Output) {
	o.Printf("cox %s, %s%s\n", r.Version, r.Go, buildinfo.Info{Commit: r.Commit, Date: r.CommitDate}.Source())
}
