// Package promise reads from the source which Go names the project promises to keep. The site's Go
// reference shows those names, and make compatible checks them.
//
// The promise covers the exported names of [Packages], and every type of this module that their
// signatures lead to, with its fields, methods and constants. It omits a name whose doc comment has
// a paragraph that begins with "Unstable:". Marking a type also omits its fields and methods.
//
// A name starts with its package's directory, as in client/admin.Users.Put.
package promise
