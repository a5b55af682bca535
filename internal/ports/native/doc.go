// Package native encodes read responses and watch events in the native protocol (package wire).
//
// Like package zookeeper, it is pure: it takes a view of the state and a request, and appends
// bytes. The server supplies locking, ordering and I/O.
//
// # Adding a request
//
// For a read, follow Descendants, which counts the nodes in a subtree:
//
//  1. Assign an unused kind and a name in wire/kind.go. Writes are below 32; reads are 32 to 63.
//     Exclude it from Kind.Stale if it needs a session.
//  2. Encode the request in wire/request_encode.go. Fields other than level and path also need
//     decoding, in wire/request.go and wire/request_decode.go.
//  3. Encode and decode the result in wire/reply.go and wire/result.go.
//  4. Specify both in wire/doc.go, add examples to wire/messages_test.go and wire/replies_test.go,
//     list the result in decoders in wire/bombs_test.go, and run go test ./wire -append-golden.
//  5. Serve it in dispatch in responder.go, and add it to readsNode to require read permission.
//     Adjust validatePaths if it has no path.
//  6. If responses can be large, add it to bulky in server/conn_queue.go and to estimateResponse in
//     server/conn_respond.go.
//  7. Add the client method to client/read.go.
//  8. Add a command in its own file, like cmd/cox/internal/nodecmd/getallchildrennumber.go.
//     Register it in cmd/cox/internal/verbs/verbs.go, and list its JSON type in
//     cmd/cox/internal/command/jsonoutputs_test.go. Run go test ./cmd/cox
//     ./cmd/cox/internal/command -run 'TestHelp|TestJSONReference' -update and review the diff.
//
// For a write, follow Incr. It replaces steps 5 to 7 with these:
//
//   - Define, validate, authorize and apply the operation in znode/txn.go, znode/validate.go,
//     znode/acl.go and znode/apply.go.
//   - Encode the operation and its result in wire/op.go and wire/outcome.go.
//   - Treat it as unknown below its feature level (see Request.Known in package wire), and declare in
//     internal/core/state/write.go whether it needs space.
//   - Extend the reference model and generators: znode/model_test.go, znode/generator_test.go and
//     internal/core/state/generator_test.go.
//   - Add the client operation and method to client/multi.go and client/write.go.
package native
