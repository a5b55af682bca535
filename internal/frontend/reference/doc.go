// Package reference formats the built-in help of cox and coxswain as a man page, or as Markdown for
// the manual's site. Built with the reference tag, each program does only that:
//
//	go run -tags reference ./cmd/cox man 2027-01-31
//	go run -tags reference ./cmd/cox markdown
package reference
