// Package overlay builds variants of this project for tests, in which files of the Go tree and of the project are replaced, by `go
// build -overlay`. It makes them from the local Go tree by exact text replacements. Each must match once; if one does not, because
// the Go release is another, it fails.
//
//	GOROOT/src, the project ──▶ Replacement: file, old text, new text ──▶ changed copies + overlay.json ──▶ go test -overlay
//
// There are two sets. [Deterministic] makes a testing/synctest bubble run the same way for the same
// seed: the runtime's random choices (select, map iteration, simultaneous timers, math/rand) come
// from a seeded stream, real time preempts no goroutine, and no hash depends on an address. It adds
// simulated processes, which can be stopped, killed and preempted, scales down the product's size
// limits, counts its rare branches, and exposes a few steps of the log. [WallClock] shifts the wall
// clock of a running program by the content of a file.
// Callers can add replacements, such as planted bugs.
//
// [Deterministic] needs Go 1.27. The Go tree must be installed: the go command refuses to replace
// files of a toolchain that GOTOOLCHAIN has downloaded into the module cache.
//
// # What it does not do
//
// It does not parse or build Go code, and nothing of it is part of a release.
package overlay
