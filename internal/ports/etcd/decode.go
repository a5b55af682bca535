package etcd

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// messagesMax limits the number of messages nested in a request. It is checked before decoding,
// because a message of two bytes on the wire can take more than a hundred bytes in memory.
const messagesMax = 1 << 16

func unmarshalProto(data []byte, m proto.Message) error {
	if len(data) > 2*messagesMax && countMessages(data, m.ProtoReflect().Descriptor(), protowire.DefaultRecursionLimit) > messagesMax {
		return rpctypes.ErrGRPCTooManyOps
	}
	return proto.UnmarshalOptions{DiscardUnknown: true}.Unmarshal(data, m)
}

// countMessages returns the number of messages nested in data. It stops where decoding would fail.
func countMessages(data []byte, d protoreflect.MessageDescriptor, depth int) (count int) {
	for depth > 0 {
		number, kind, length := protowire.ConsumeField(data)
		if length < 0 {
			break
		}
		if field := d.Fields().ByNumber(number); field != nil && field.Message() != nil && kind == protowire.BytesType {
			_, _, tagLength := protowire.ConsumeTag(data)
			nested, _ := protowire.ConsumeBytes(data[tagLength:])
			count += 1 + countMessages(nested, field.Message(), depth-1)
		}
		data = data[length:]
	}
	return count
}

// lineBreaks removes escaped line breaks from JSON strings, and preserves escaped backslashes.
var lineBreaks = strings.NewReplacer(`\\`, `\\`, `\n`, "", `\r`, "")

// unmarshalJSON decodes a JSON request into m. It ignores unknown fields, which newer clients send,
// but rejects unknown enum names. protojson would ignore those too, so a misspelled comparison
// would silently test something else. It also rejects numbers that were rounded; see [isRounded].
func unmarshalJSON(text []byte, m proto.Message) error {
	// Count the messages by their opening braces. Keys and values are in base64, and so contain
	// none.
	if bytes.Count(text, []byte("{")) > messagesMax {
		return rpctypes.ErrGRPCTooManyOps
	}
	// Remove the line breaks that Ruby's and Perl's encoders insert into base64. Skip login
	// requests, the only ones whose strings are not base64.
	if _, login := m.(*pb.AuthenticateRequest); !login && bytes.Contains(text, []byte(`\n`)) {
		text = []byte(lineBreaks.Replace(string(text)))
	}
	mayBeRounded := bytes.Contains(text, []byte(".")) || bytes.Contains(text, []byte("e+1"))
	if !mayBeRounded && protojson.Unmarshal(text, m) == nil {
		return nil
	}
	if err := (protojson.UnmarshalOptions{DiscardUnknown: true}).Unmarshal(text, m); err != nil {
		return err
	}
	return checkValue(json.NewDecoder(bytes.NewReader(text)), m.ProtoReflect().Descriptor(), nil)
}

// checkValue reads the next value from d, and fails if it contains an unknown enum name or a
// rounded number. protojson has already accepted the value as a message, an enum or a list of
// either.
func checkValue(d *json.Decoder, message protoreflect.MessageDescriptor, enum protoreflect.EnumDescriptor) error {
	token, err := d.Token()
	if name, ok := token.(string); ok && enum != nil && enum.Values().ByName(protoreflect.Name(name)) == nil {
		return fmt.Errorf("coxswain: invalid %s %.40q", enum.Name(), name)
	}
	if _, nested := token.(json.Delim); !nested {
		return err
	}
	for err == nil && d.More() {
		if token == json.Delim('[') {
			err = checkValue(d, message, enum)
		} else {
			err = checkField(d, message.Fields())
		}
	}
	if err == nil {
		_, err = d.Token() // the closing delimiter
	}
	return err
}

func checkField(d *json.Decoder, fields protoreflect.FieldDescriptors) error {
	token, err := d.Token()
	if err != nil {
		return err
	}
	field := fields.ByJSONName(token.(string))
	if field == nil {
		field = fields.ByTextName(token.(string))
	}
	if field == nil || field.Message() == nil && field.Enum() == nil {
		var value json.RawMessage
		if err := d.Decode(&value); err != nil {
			return err
		}
		if field != nil && field.Kind() == protoreflect.Int64Kind && isRounded(strings.Trim(string(value), `"`)) {
			return fmt.Errorf("coxswain: %s %.40s may have been rounded; send all its digits, as a string", field.Name(), value)
		}
		return nil
	}
	return checkValue(d, field.Message(), field.Enum())
}

// isRounded reports whether number has more than 14 digits and is written in scientific notation
// that omits some of them, as Lua does. A rounded revision would make a watch skip events.
func isRounded(number string) bool {
	mantissa, _, scientific := strings.Cut(strings.ToLower(number), "e")
	value, _ := strconv.ParseFloat(number, 64) // cannot fail, because protojson has accepted the number
	written := len(strings.Replace(mantissa, ".", "", 1))
	return scientific && value >= 1e14 && written < len(strconv.FormatFloat(value, 'f', 0, 64))
}
