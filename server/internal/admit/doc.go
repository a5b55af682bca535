// Package admit decides which clients may use a server, on every port that serves data.
//
// A client on loopback, and any client of a server with --allow-anonymous, needs only what the
// cluster demands: a login if logins are required, and otherwise nothing. For all other clients:
//
//	client                          logins required   open, no users   open, with users
//	administrator                   admitted          admitted         admitted
//	other user                      admitted          (none exists)    rejected
//	certificate or SASL, no user    rejected          admitted         rejected
//	no verified credential          rejected          rejected         rejected
//
// An open cluster gives every client that it admits full access to the nodes without an ACL, so its
// users' roles would have no effect. That is why the last column admits only administrators.
//
// [Mode.Admits] applies the table to one client. [Exposure.Check] reports whether the table would
// reject clients that an open cluster's ports otherwise accept. In that case the server refuses to
// start, and it rejects writes that would lead there.
package admit
