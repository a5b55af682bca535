// Package grpcresolver resolves gRPC targets to the passing instances in a [recipes.Registry]. It is
// separate from package recipes so that other programs do not link gRPC.
//
//	conn, err := grpc.NewClient("coxswain:///web?tag=eu",
//		grpc.WithResolvers(grpcresolver.New(recipes.NewRegistry(c, "/services"))),
//		grpc.WithDefaultServiceConfig(`{"loadBalancingConfig":[{"round_robin":{}}]}`),
//		grpc.WithTransportCredentials(creds))
//
// The target names a service and any number of tags, all of which an instance must have. Without the
// service config, gRPC sends all calls to one instance. With TLS, gRPC verifies certificates against
// the service name unless grpc.WithAuthority is set.
//
// While the cluster is unreachable or the service is unreadable, the last known instances remain in
// use. Set client.Config.Renew, or updates stop when the session expires. If no instance matches,
// calls fail with Unavailable, or wait if they use grpc.WaitForReady.
package grpcresolver
