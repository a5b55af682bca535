// Package console serves the web page on which people look at a cluster and change it.
//
//	browser ──▶ /console/        the page: files of the directory site, embedded
//	        ──▶ /console/login   a user and a password for a sealed cookie
//	        ──▶ /v1/…            the gateway, on behalf of the user in the cookie
//
// The page has no framework and no build step: browsers load the modules as they are. It shows what the gateway says, and offers only
// changes that the user may make.
//
// From the node filter, Tab moves to the tree, the arrow keys expand and collapse nodes, and Enter
// opens one.
//
// For a user who may not read /, the tree and the lists start at that user's grants, and at the
// standard folders, such as /locks, that an ACL or an open cluster lets them read.
//
// A visible tab reads its server's copy of the data every 1 to 3 s, or less often if reading would
// take over a fifth of the time, as with a very long queue. It resumes within 5 s of the server's
// return from an outage.
//
// # Invariants
//
//   - Text of users is text. The page makes elements without a parser of HTML, and the Content-Security-Policy forbids one, as well as scripts
//     and styles that are not files of this package.
//   - Each change has a token, which only pages of this origin can read and which is good for one user only.
//   - A password is in no script, and in the browser only inside a cookie that this process alone can open. A restart logs everybody out.
//   - On an address that other machines reach, nobody gets data without a certificate or a login.
//
// # Concurrency
//
// A [Console] is an [http.Handler] without goroutines and without state that changes.
package console
