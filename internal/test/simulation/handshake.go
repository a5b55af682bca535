package simulation

import (
	"context"
	"encoding/binary"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/coxswain-io/coxswain/wire"
)

// attachWrongly asks for live sessions with a wrong password until ctx is done, as a client does
// that has mixed up two clusters.
func (s *servers) attachWrongly(ctx context.Context) {
	for host := s.newClientHost(); wait(ctx, s.about(callWithin)); {
		ids := slices.Sorted(maps.Keys(s.model.sessions))
		if len(ids) == 0 {
			continue
		}
		id := oneOf(s.rng, ids...)
		welcome, err := s.handshake(ctx, host, &wire.Hello{
			Version: wire.ProtocolVersion, SessionID: id, Password: wire.Password{byte(s.rng.IntN(2))},
			TimeoutMS: sessionTimeout.Milliseconds(), Attempt: s.model.sessions[id].attempt + 1,
		})
		switch {
		case err != nil:
		case welcome.Code == wire.CodeOK:
			s.fail("S1: session %v is attached with a wrong password", id)
		case welcome.Code == wire.CodeSessionExpired:
			s.count("wrong password rejected")
		}
	}
}

func (s *servers) handshake(ctx context.Context, host string, hello *wire.Hello) (wire.Welcome, error) {
	conn, err := s.clients.Host(host).Dial(ctx, "tcp", s.clientAddr(s.anyNode().slot))
	if err != nil {
		return wire.Welcome{}, err
	}
	defer conn.Close()
	var length uint32
	err = conn.SetDeadline(time.Now().Add(callWithin))
	if err == nil {
		_, err = conn.Write(wire.AppendHello(nil, hello))
	}
	if err == nil {
		err = binary.Read(conn, binary.BigEndian, &length)
	}
	body := make([]byte, length)
	if err == nil {
		_, err = io.ReadFull(conn, body)
	}
	if err != nil {
		return wire.Welcome{}, err
	}
	return wire.DecodeWelcome(body)
}
