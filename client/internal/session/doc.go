// Package session implements the client side of a session as a pure state machine, with no
// goroutines, sockets, clocks, mutexes or contexts. Package client feeds it inputs along with the
// current time, then performs the actions listed in [Ready].
//
// The inputs are:
//
//	Submit, Abandon   a call is made or abandoned
//	Hello, Welcome    a connection is established
//	Step              a frame arrives
//	Disconnected      the connection is lost
//	Tick              the timer fires
//	End               the user closes the session
//
// The outputs in Ready are:
//
//	Calls              completed calls
//	Events             persistent watch events
//	Streams, Watches   watches that were set, fired or ended
//	Send               whether there is output to send
//	Tick               when to call Tick next
//
// Each component of a session is in the file of the same name:
//
//	queue      calls in flight, in reply order, and calls waiting for capacity
//	queries    writes from an ended session whose outcomes the next session looks up
//	watches    one-shot watches, by kind and path
//	streams    persistent watches, each with its position in the history
//	link       the current connection: output, pings, server silence
//	validity   how long the session is guaranteed to be alive
//
// # Guarantees
//
//   - Writes are numbered in the order they are put in flight. Calls pending when a connection
//     closes are resent on the next one in the same order and with the same numbers, so the service
//     applies each write once.
//   - An abandoned write is not sent again, unless it is [Call].MustSend or [Call].Resend.
//   - A call completes exactly once, either with its reply or because its session ended. In the
//     latter case a sent write has an unknown outcome only if the next session cannot determine it.
//   - [Session.ValidFor] never exceeds the time for which the service keeps the session. It is
//     measured from when the client first sent the newest request that has been answered on the
//     current connection.
//   - A persistent watch delivers each event once and in order, or else a gap that identifies the
//     missing range. It never ends without an error.
//
// # Concurrency
//
// A Session is not safe for concurrent use. After each step the caller must perform the actions in
// Ready and call [Ready.Clear] before allowing other access to the session.
//
// # Limitations
//
// The package does not select servers, dial, decode call results or buffer events for slow readers.
// It uses wall-clock time only to detect system suspend.
package session
