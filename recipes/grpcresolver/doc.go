// Package grpcresolver resolves gRPC targets to the passing instances in a [recipes.Registry]. It is
// separate from package recipes so that other programs do not link gRPC.
//
//	conn, err := grpc.NewClient("coxswain:///web?tag=eu",
//		grpc.WithResolvers(grpcresolver.New(recipes.NewRegistry(c, "/services"))),
//		grpc.WithDefaultServiceConfig(`{"loadBalancingConfig":[{"round_robin":{}}]}`),
//		grpc.WithIdleTimeout(0),
//		grpc.WithTransportCredentials(creds))
//
// The target names a service and any number of tags, all of which an instance must have. Without the
// service config, gRPC sends all calls to one random instance. With TLS, gRPC verifies certificates
// against the service name unless grpc.WithAuthority is set.
//
// While the cluster is unreachable or the service is unreadable, the last known instances remain in
// use. Without grpc.WithIdleTimeout(0), gRPC forgets them after 30 minutes without a call. If no
// instance matches, the resolver logs a warning to slog.Default, and calls fail with Unavailable, or
// wait with grpc.WaitForReady.
package grpcresolver
