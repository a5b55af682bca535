// Package process runs a cluster as local operating-system processes, for tests and benchmarks that
// need kill -9, restarts from disk, and real sockets between servers.
//
// [Start] runs n instances of "coxswain serve --data-dir dir/N" on loopback and monitors them
// through /status and /readyz on their admin ports. [StartAt] runs them at given addresses,
// optionally under a wrapper command, for example to enter a network namespace. Kill, Pause,
// Resume, Run and Add control individual servers.
//
// # Invariants
//
//   - A restarted server keeps its data directory, and its addresses unless Move changes them.
//   - Close kills all servers and waits for them to exit. It does not remove the directory.
//   - On Linux the servers die with the process that started them, even if it is killed.
//
// # Concurrency
//
// Methods may be called concurrently, but not for the same server and not during Add.
//
// # Limitations
//
// The package does not validate server responses, except through [Writers], and does not start
// servers on other machines.
package process
