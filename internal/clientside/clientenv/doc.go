// Package clientenv reads the environment variables that Go programs and cox share with the Python
// and TypeScript clients.
//
// Go and cox cannot obey every variable that selects a namespace for those clients, because
// existing programs would then look for their data in another place. They refuse to work outside
// the namespace in COXSWAIN_NAMESPACE, and warn about a namespace in a server list they do not use.
package clientenv
