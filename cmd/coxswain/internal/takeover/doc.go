// Package takeover replaces a running ZooKeeper ensemble with a cluster, and hands back. Package
// migration defines the protocol and its safety rules.
//
//	coxswain zookeeper …            coxswain serve --take-over         ZooKeeper
//	      Operator ── admin socket ──▶ Agent ── srvr, bind ──────────▶ client ports
//	         └──────────────────────────────────────────────────────▶ myid, version-2
//
// [Check], follow and retire compare the running ZooKeeper with the server that is to replace it;
// see [Audit].
//
// An [Agent] runs in each server and never writes to ZooKeeper's files. An [Operator] runs one
// command. It keeps no state of its own, so any command can be killed and run again.
package takeover
