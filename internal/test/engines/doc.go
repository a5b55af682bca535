// Package engines runs the image, the Helm chart and the Debian package on real engines: Docker,
// Kubernetes and systemd-nspawn. It also runs a Kubernetes cluster whose only store is coxswain.
// Its tests need root and the build tag engines; see make test-engines.
//
// Each engine runs in private namespaces without a route out, and changes no kernel setting.
package engines
