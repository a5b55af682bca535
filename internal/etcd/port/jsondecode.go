package port

import (
	"encoding/json"
	"fmt"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// unmarshalJSON ignores unknown fields, which newer clients send, but rejects unknown enum names.
// protojson would ignore those too, so that a misspelled comparison would test something else.
func unmarshalJSON(text []byte, m proto.Message) error {
	if protojson.Unmarshal(text, m) == nil {
		return nil
	}
	if err := (protojson.UnmarshalOptions{DiscardUnknown: true}).Unmarshal(text, m); err != nil {
		return err
	}
	var object map[string]any
	if err := json.Unmarshal(text, &object); err != nil {
		return err
	}
	return checkEnums(object, m.ProtoReflect().Descriptor().Fields())
}

func checkEnums(object map[string]any, fields protoreflect.FieldDescriptors) error {
	for name, value := range object {
		field := fields.ByJSONName(name)
		if field == nil {
			field = fields.ByTextName(name)
		}
		if field == nil {
			continue
		}
		values, repeated := value.([]any)
		if !repeated {
			values = []any{value}
		}
		for _, v := range values {
			if text, ok := v.(string); ok && field.Enum() != nil && field.Enum().Values().ByName(protoreflect.Name(text)) == nil {
				return fmt.Errorf("coxswain: invalid value %.40q for %s", text, name)
			}
			if nested, ok := v.(map[string]any); ok && field.Message() != nil {
				if err := checkEnums(nested, field.Message().Fields()); err != nil {
					return err
				}
			}
		}
	}
	return nil
}
