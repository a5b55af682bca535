// Package zoocfg translates a ZooKeeper server's configuration into settings of coxswain serve. It
// reads zoo.cfg, myid, the dynamic configuration, and system properties from the environment
// variables that ZooKeeper's and Kafka's start scripts use.
//
// Every key is translated, reported as ignored, or rejected. A key that appears to concern security
// is rejected unless ignoring it is known to be safe.
//
// A take-over is stricter. [Server.Observe] reads the options of the running JVM, and lists every
// key that is neither translated nor known to be unneeded.
package zoocfg
