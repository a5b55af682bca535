// Package tap intercepts the native protocol between a client and the network. [Wrap] lets a test
// observe or rewrite frames. A [Monitor] cuts connections at awkward moments and checks the order
// of events and responses, which a history recorded outside the client cannot show.
//
// The simulation and the suites watches and schedules make that check, but chaos does not.
package tap
