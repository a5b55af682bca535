package gateway

import (
	"crypto/tls"
	"net/http"
)

// HTTP/2 lets a client keep thousands of event streams and lock waits on one connection. They use no
// file descriptors, so their limits do not depend on the connection limit.
const (
	// multiplexedMax limits the HTTP/2 requests in progress on a port.
	multiplexedMax = 10_000

	// multiplexedStreamsMax limits the event streams and lock waits among them.
	multiplexedStreamsMax = multiplexedMax - multiplexedMax/8

	// receiveWindowBytes bounds the request bodies that a connection buffers outside the memory budget.
	receiveWindowBytes = 64 << 10

	// frameBytesMax is the smallest frame size limit that the protocol allows.
	frameBytesMax = 16 << 10
)

// enableHTTP2 makes s accept HTTP/2, in plaintext from clients with prior knowledge.
func enableHTTP2(s *http.Server) {
	s.Protocols = new(http.Protocols)
	s.Protocols.SetHTTP1(true)
	s.Protocols.SetHTTP2(true)
	s.Protocols.SetUnencryptedHTTP2(true)
	s.HTTP2 = &http.HTTP2Config{
		MaxConcurrentStreams:          multiplexedMax,
		MaxReadFrameSize:              frameBytesMax,
		MaxReceiveBufferPerConnection: receiveWindowBytes,
		MaxReceiveBufferPerStream:     receiveWindowBytes,
		WriteByteTimeout:              writeTimeout,
	}
}

// offerHTTP2 returns a configuration that selects HTTP/2 for clients that offer nothing else. Other
// clients keep HTTP/1.1, which is faster for short requests.
func offerHTTP2(base *tls.Config) *tls.Config {
	return &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		config := base
		if base.GetConfigForClient != nil {
			specific, err := base.GetConfigForClient(hello)
			if err != nil {
				return nil, err
			}
			if specific != nil {
				config = specific
			}
		}
		if len(hello.SupportedProtos) == 1 && hello.SupportedProtos[0] == "h2" {
			config = config.Clone()
			config.NextProtos = []string{"h2"}
		}
		return config, nil
	}}
}

func isMultiplexed(r *http.Request) bool { return r.ProtoMajor > 1 }

// closeAfterResponse closes the connection after the response, unless other requests share it.
func closeAfterResponse(w http.ResponseWriter, r *http.Request) {
	if !isMultiplexed(r) {
		w.Header().Set("Connection", "close")
	}
}
