// Package engines runs the image, the Helm chart and the Debian package on real engines: Docker,
// Kubernetes and systemd-nspawn. It also runs a Kubernetes cluster whose only store is coxswain.
// Its tests need root and the build tag engines:
//
//	apt-get install buildah catatonit containerd containernetworking-plugins debootstrap docker.io \
//	    etcd-server iptables python3-kazoo runc systemd-container
//	micromamba create --prefix ~/engines --channel conda-forge coredns docker-compose kubernetes-helm \
//	    kubernetes-{client,node,server}=1.34
//	PATH=~/engines/bin:$PATH make test-engines
//
// Each engine runs in private namespaces without a route out, and changes no kernel setting.
//
// The image is built offline with the host's Go, and a Debian system is cached in bin/_rootfs or
// $ENGINES_ROOTFS.
//
// # Tests
//
//   - TestDocker: the image and Compose, with a rolling restart.
//   - TestChart: a kazoo client in another namespace keeps its lock through upgrades, scaling,
//     rollbacks and a lost volume; restore and recovery.
//   - TestChartUpgradeSteps: the same client keeps its lock while the previous release's open cluster
//     is upgraded, raised and secured.
//   - TestLostVolumes: all data volumes are deleted, and the manual's
//     procedure restores the data and users.
//   - TestChartStandby: the previous release's chart is upgraded in place, mirrors a subchart that
//     helm template rendered, and fails over.
//   - TestManifest: the manifest applied over the previous release's; scaling and rollouts with a
//     pod down; restore.
//   - TestDebianPackage: installation, reboot, restarts and purge under systemd-nspawn; it packages
//     the last commit.
//   - TestDebianPackageUpgradesInPlace: an upgrade of the latest release's running server.
//   - TestMigrationRunbook: three Debian ZooKeepers with Kerberos and TLS clients are replaced and
//     purged; the sessions survive, and the data outlasts a reboot.
//   - TestControlPlane: Kubernetes on coxswain, through four minutes of faults.
//
// # Limits
//
// The Kubernetes cluster has one node, enforces neither resource limits nor NetworkPolicies, and
// runs neither cert-manager nor the Prometheus Operator.
package engines
