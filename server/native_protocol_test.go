package server

import (
	"encoding/binary"
	"fmt"
	"strings"
	"testing"

	"github.com/coxswain-io/coxswain/internal/test/support/bubble"
	"github.com/coxswain-io/coxswain/session"
	"github.com/coxswain-io/coxswain/wire"
	"github.com/coxswain-io/coxswain/znode"
)

// arr is a msgpack array as a client in another language may write it.
type arr []any

// frame is the array as a frame.
func (l arr) frame() []byte {
	body := l.append(nil)
	return append(binary.BigEndian.AppendUint32(nil, uint32(len(body))), body...)
}

func (l arr) append(b []byte) []byte {
	b = wire.AppendArray(b, len(l))
	for _, v := range l {
		switch v := v.(type) {
		case nil:
			b = wire.AppendNil(b)
		case bool:
			b = wire.AppendBool(b, v)
		case int:
			b = wire.AppendInt(b, int64(v))
		case string:
			b = wire.AppendString(b, v)
		case []byte:
			b = wire.AppendBytes(b, v)
		case arr:
			b = v.append(b)
		default:
			panic(fmt.Sprintf("no value of the protocol: %T", v))
		}
	}
	return b
}

// TestTheProtocolPageTellsTheTruth: what package wire's documentation says about frames that are short, long or unusual is what
// the server does. Each case has a session of its own.
func TestTheProtocolPageTellsTheTruth(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := startOne(t)
		const noMessage = "goodbye MarshallingError"
		for _, test := range []struct {
			says string
			send []arr
			want string // the answers, and what else comes
		}{
			{"the first four fields of a request must be there", []arr{{64, 1}}, noMessage},
			{"a body in which all fields are zero may be left out", []arr{{64, 1, 0, 0}}, "1 OK"},
			{"fields that are missing at the end are zero", []arr{{32, 1, 0, 0, arr{0, "/"}}}, "1 OK"},
			{"everything up to the path must be there", []arr{{32, 1, 0, 0, arr{0}}}, noMessage},
			{"also in an operation", []arr{{5, 1, 1, 0, arr{arr{2, arr{}}}}}, noMessage},
			{"fields behind those that are known are skipped", []arr{{33, 1, 0, 0, arr{0, "/", false, 0, arr{"new"}}, "new"}}, "1 OK"},
			{"a request has at most 32 fields", []arr{append(arr{64, 1, 0, 0, arr{}}, make(arr, 28)...)}, noMessage},
			{"an unknown kind is Unimplemented", []arr{{99, 1, 0, 0, arr{}}, {64, 2, 0, 0}}, "1 Unimplemented, 2 OK"},
			{"an unknown operation, too", []arr{{5, 1, 1, 0, arr{arr{99, arr{"/a"}}}}}, "1 Unimplemented"},
			{"an empty acl is none", []arr{{1, 1, 1, 0, arr{"/acl", nil, 0, 0, arr{}}}}, "1 OK"},
			{"an acl entry is a list", []arr{{1, 1, 1, 0, arr{"/acl2", nil, 0, 0, arr{"world"}}}}, noMessage},
			{"what is no list is no message", []arr{{1, 1, 1, 0, arr{"/acl3", nil, 0, 0, "world"}}}, noMessage},
			{"nil is no zero", []arr{{32, 1, 0, 0, arr{nil, "/"}}}, noMessage},
			{"-1 is no wildcard", []arr{{1, 1, 1, 0, arr{"/minus"}}, {3, 2, 2, 1, arr{"/minus", nil, -1}}}, "1 OK, 2 BadVersion /minus"},
			{"the version of a guard may be nil", []arr{{1, 1, 1, 0, arr{"/nil"}}, {3, 2, 2, 1, arr{"/nil", nil, nil}}}, "1 OK, 2 OK"},
			{"a write needs its number", []arr{{1, 1, 0, 0, arr{"/a"}}}, "1 BadArguments"},
			{"only writes have one", []arr{{64, 1, 1, 0}}, noMessage},
			{"a write above the next number is a Gap", []arr{{1, 1, 2, 0, arr{"/a"}}}, "1 Gap"},
			{"a goodbye follows the reply to CloseSession", []arr{{6, 1, 1, 0}}, "1 OK, goodbye OK, closed"},
			{"a path does not end with a slash", []arr{{33, 1, 0, 0, arr{0, "/a/"}}}, "1 BadArguments /a/"},
			{"no name is ..", []arr{{33, 1, 0, 0, arr{0, "/../a"}}}, "1 BadArguments /../a"},
			{"nothing is written at /coxswain", []arr{{1, 1, 1, 0, arr{"/coxswain"}}}, "1 BadArguments /coxswain"},
			{"a long path is TooLarge", []arr{{33, 1, 0, 0, arr{0, "/" + strings.Repeat("a", znode.MaxLongPathBytes)}}}, "1 TooLarge"},
		} {
			bubble.Step(t, test.says, func(t *testing.T) {
				p := open(t, s)
				for _, l := range test.send {
					p.send(l.frame())
				}
				for _, want := range strings.Split(test.want, ", ") {
					if got := p.next(); got != want && !(strings.HasPrefix(want, "1 TooLarge") && strings.HasPrefix(got, want)) {
						t.Errorf("got %q, want %q", got, want)
					}
				}
			})
		}

		bubble.Step(t, "timeouts are between a second and ten minutes", func(t *testing.T) {
			for asked, given := range map[int64]int64{0: 1_000, 7_000: 7_000, 1 << 40: 600_000} {
				if w := connect(t, s).hello(wire.Hello{TimeoutMS: asked, Attempt: 1}); w.TimeoutMS != given {
					t.Errorf("asked for %d ms: %d, want %d", asked, w.TimeoutMS, given)
				}
			}
		})
		bubble.Step(t, "a sequential node gets ten digits", func(t *testing.T) {
			p := open(t, s)
			p.send(arr{1, 1, 1, 0, arr{"/job-", nil, 2}}.frame())
			p.want("1 OK")
			p.send(arr{36, 2, 0, 0, arr{0, "/"}}.frame())
			p.want("2 OK")
			s.replica.mu.RLock()
			defer s.replica.mu.RUnlock()
			found := false
			s.replica.st.Tree().Children("/", "", func(name string, _ *znode.Node) bool {
				found = found || strings.HasPrefix(name, "job-") && len(name) == len("job-0000000000")
				return true
			})
			if !found {
				t.Error("there is no such node")
			}
		})
		bubble.Step(t, "ack counts in writes, and recorded replies have about 1 MiB", func(t *testing.T) {
			p := open(t, s)
			p.frames = wire.NewFrameReader(p.socket, wire.ReplyFrameMax)
			acked := func() session.Seq {
				s.replica.mu.RLock()
				defer s.replica.mu.RUnlock()
				info, _ := s.replica.st.Sessions().Get(p.welcome.SessionID)
				return info.Acked
			}
			p.send(arr{1, 1, 1, 0, arr{"/large", make([]byte, 600<<10)}}.frame())
			p.send(arr{5, 2, 2, 0, arr{arr{12, arr{"/large"}}}}.frame())
			p.send(arr{5, 3, 3, 0, arr{arr{12, arr{"/large"}}}}.frame())
			p.send(arr{5, 4, 4, 0, arr{arr{12, arr{"/large"}}}}.frame())
			p.send(arr{64, 5, 0, 3}.frame())
			seen := map[string]bool{}
			for range 5 {
				seen[p.next()] = true // the ping's answer may overtake
			}
			if !seen["4 WindowFull"] || !seen["5 OK"] || acked() != 0 {
				t.Errorf("%v, acknowledged up to %d", seen, acked())
			}
			p.send(arr{5, 6, 4, 3, arr{arr{12, arr{"/large"}}}}.frame())
			p.want("6 OK")
			if acked() != 3 {
				t.Errorf("acknowledged up to %d, want 3", acked())
			}
		})
	})
}
