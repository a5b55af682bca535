// Package clientenv reports namespace variables that a Go program or cox ignores although other
// clients read them. Obeying them instead would move the data of existing programs.
package clientenv
