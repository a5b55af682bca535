// Package clientenv warns about environment variables that select a namespace for other clients,
// but that a Go program or cox ignores. Obeying those variables instead would make existing
// programs look for their data in another place.
package clientenv
