package etcdimport

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
)

const (
	callTimeout      = time.Minute
	responseBytesMax = 256 << 20
)

// Config describes how to reach an etcd server.
type Config struct {
	Addr           string      // HOST:PORT
	TLS            *tls.Config // nil for plaintext
	User, Password string      // empty without a login, or with a certificate that names the user
}

// A Source is a connection to etcd.
type Source struct {
	config Config
	conn   *grpc.ClientConn
	token  atomic.Pointer[string] // nil unless a password was accepted
}

// Dial returns a Source that connects at its first request. The caller must close it.
func Dial(config Config) (s *Source, err error) {
	s, transport := &Source{config: config}, insecure.NewCredentials()
	if config.TLS != nil {
		transport = credentials.NewTLS(config.TLS)
	}
	s.conn, err = grpc.NewClient("passthrough:///"+config.Addr, grpc.WithTransportCredentials(transport),
		grpc.WithUnaryInterceptor(s.invoke), grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(responseBytesMax)))
	return s, err
}

// Close closes the connection.
func (s *Source) Close() error { return s.conn.Close() }

// invoke sends a request with the login token, and replaces the token if it has expired.
func (s *Source) invoke(ctx context.Context, method string, request, response any, conn *grpc.ClientConn, send grpc.UnaryInvoker, options ...grpc.CallOption) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	if method == pb.Auth_Authenticate_FullMethodName {
		return send(ctx, method, request, response, conn, options...)
	}
	err := send(s.withToken(ctx), method, request, response, conn, options...)
	if !errors.Is(err, rpctypes.ErrGRPCInvalidAuthToken) && !errors.Is(err, rpctypes.ErrGRPCAuthOldRevision) {
		return err
	}
	if _, err := s.logIn(ctx); err != nil {
		return err
	}
	return send(s.withToken(ctx), method, request, response, conn, options...)
}

func (s *Source) withToken(ctx context.Context) context.Context {
	if token := s.token.Load(); token != nil {
		return metadata.AppendToOutgoingContext(ctx, rpctypes.TokenFieldNameGRPC, *token)
	}
	return ctx
}

// logIn reports whether etcd requires logins. It finds out by attempting one even without a user,
// because etcd 3.4 has no AuthStatus call.
func (s *Source) logIn(ctx context.Context) (required bool, err error) {
	r, err := pb.NewAuthClient(s.conn).Authenticate(ctx, &pb.AuthenticateRequest{Name: s.config.User, Password: s.config.Password})
	switch {
	case err == nil:
		s.token.Store(&r.Token)
	case errors.Is(err, rpctypes.ErrGRPCAuthNotEnabled):
		return false, nil
	case !errors.Is(err, rpctypes.ErrGRPCAuthFailed):
		return false, err
	case s.config.User != "":
		return false, fmt.Errorf("logging in as %s: %w", s.config.User, rpctypes.Error(err))
	}
	return true, nil
}
