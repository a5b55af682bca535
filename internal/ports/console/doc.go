// Package console serves the web UI for browsing and editing a cluster.
//
//	browser ──▶ /console/        the page, embedded from the site directory
//	        ──▶ /console/login   exchanges a user and password for a cookie
//	        ──▶ /v1/…            the gateway, on behalf of the user in the cookie
//
// The page has no framework and no build step: browsers load the modules unchanged. It displays the
// gateway's data, and offers only the changes that the user is permitted to make.
//
// From the node filter, Tab moves to the tree, the arrow keys expand and collapse nodes, and Enter
// opens one.
//
// For a user who may not read /, the tree and the lists start at that user's grants, and at the
// standard folders, such as /locks, that an ACL or an open cluster lets them read.
//
// While its browser tab is visible, the page rereads its server's copy of the data every 1 to 3 s.
// It polls less often if it would otherwise spend over a fifth of the time reading, as with a very
// long queue. After an outage, it resumes within 5 s of the server's return.
//
// # Invariants
//
//   - User data is never interpreted as HTML. The page builds elements without an HTML parser. The
//     Content-Security-Policy forbids one, and also any script or style from outside this package.
//   - Every write carries a CSRF token, which only same-origin pages can read and which is valid
//     for one user.
//   - Scripts never keep a password. The cookie is a random key to a login in this process, so
//     it is useless after a logout or a restart.
//   - An action is offered only if the gateway reports that the server would accept it.
//   - A write is conditional on what the page or dialog showed, so it never replaces anything else.
//   - On an address that other machines can reach, all data requires a certificate or a login.
//
// # Concurrency
//
// A [Console] is an [http.Handler] that starts no goroutines. A mutex guards its logins.
package console
