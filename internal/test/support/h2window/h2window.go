package h2window

import (
	"io"
	"net"

	"golang.org/x/net/http2"
)

// initialBytes is the size of both windows before a server changes them.
const initialBytes = 1<<16 - 1

// Read starts HTTP/2 on conn, and returns the server's windows for the connection and for each stream.
func Read(conn net.Conn) (connection, stream int, err error) {
	framer := http2.NewFramer(conn, conn)
	_, err = io.WriteString(conn, http2.ClientPreface)
	if err == nil {
		err = framer.WriteSettings()
	}
	connection, stream = initialBytes, initialBytes
	for pongs := 0; err == nil && pongs < 2; { // the first pong may overtake the window update
		err = framer.WritePing(false, [8]byte{})
		for before := pongs; err == nil && pongs == before; {
			var frame http2.Frame
			frame, err = framer.ReadFrame()
			switch f := frame.(type) {
			case *http2.PingFrame:
				pongs++
			case *http2.WindowUpdateFrame:
				connection += int(f.Increment)
			case *http2.SettingsFrame:
				if size, ok := f.Value(http2.SettingInitialWindowSize); ok {
					stream = int(size)
				}
			}
		}
	}
	return connection, stream, err
}
