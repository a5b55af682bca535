// Package contract checks that every protocol gives every user the same guarantees.
//
// [Client] is the common subset of the native client, the ZooKeeper protocol, the HTTP API, cox,
// etcd's Go client, and the Python and TypeScript packages, which -short omits. Each implementation uses its protocol
// as the manual recommends, including the retry rules. The
// tests run each scenario over every protocol or pair of protocols, as an administrator and as a
// confined user, against server processes that require a login. All clients use TLS.
//
// [Workload] drives the same clients at random and records a history, for package chaos.
//
// To run the suite against prebuilt programs:
//
//	go test ./internal/test/contract -args -contract.bin DIR
package contract
