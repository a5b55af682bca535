// Package saslclient performs DIGEST-MD5 logins in tests. It shares no code with the server side.
package saslclient
