// Package buildinfo reports the version of the running program and the commit that it was built from.
//
// The version comes from version.txt, so it does not depend on a git tag. make version sets it and
// copies it into the manifests of the client packages and the chart.
//
// The go command records the commit when it builds in a checkout, or installs an untagged commit.
package buildinfo
