// Package dropin tests coxswain as a replacement for ZooKeeper, using real clients, a real KDC and
// ZooKeeper itself. The tests need the build tag interop. TestInterop* run in CI; TestApp* download
// applications with Maven and run in make suite NAME=zookeeper-apps. TestMigration* run in
// make suite NAME=migration.
package dropin
