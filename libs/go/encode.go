package metad

import (
	"bytes"
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
)

// object is a decoded JSON object.
type object = map[string]any

var marshalerType = reflect.TypeOf((*json.Marshaler)(nil)).Elem()

// encodeObject converts a map or a struct as encoding/json does, with two differences. A nil field is
// absent, and the tag omitempty omits no other value than "". A node would replace an omitted false,
// 0 or empty list with the field's default.
func encodeObject(value any) (object, error) {
	encoded, err := encodeValue(value)
	if err != nil {
		return nil, &causedError{ErrInvalidArgument, err}
	}
	fields, ok := encoded.(object)
	if !ok {
		return nil, fmt.Errorf("%w: the value of type %T is not a JSON object", ErrInvalidArgument, value)
	}
	restoreZeroValues(reflect.ValueOf(value), fields)
	for name, field := range fields {
		if field == nil {
			delete(fields, name)
		}
	}
	return fields, nil
}

func encodeValue(value any) (encoded any, err error) {
	text, err := json.Marshal(value)
	if err != nil {
		return nil, err
	}
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	err = decoder.Decode(&encoded)
	return encoded, err
}

// restoreZeroValues corrects the encoding of each struct in value, unless a type encodes itself.
func restoreZeroValues(value reflect.Value, encoded any) {
	if encoded == nil || !value.IsValid() || reflect.PointerTo(value.Type()).Implements(marshalerType) {
		return
	}
	fields, _ := encoded.(object)
	switch value.Kind() {
	case reflect.Pointer, reflect.Interface:
		restoreZeroValues(value.Elem(), encoded)
	case reflect.Slice, reflect.Array:
		elements, _ := encoded.([]any)
		for i, element := range elements {
			restoreZeroValues(value.Index(i), element)
		}
	case reflect.Map:
		for entries := value.MapRange(); entries.Next(); {
			restoreZeroValues(entries.Value(), fields[fmt.Sprint(entries.Key())])
		}
	case reflect.Struct:
		if fields != nil {
			restoreFields(value, fields, map[string]bool{})
		}
	}
}

// restoreFields visits embedded structs last, because an outer field hides theirs of the same name.
func restoreFields(value reflect.Value, fields object, visited map[string]bool) {
	var embedded []reflect.Value
	for i := 0; i < value.NumField(); i++ {
		declared, field := value.Type().Field(i), value.Field(i)
		tag := declared.Tag.Get("json")
		name, options, _ := strings.Cut(tag, ",")
		if inner := reflect.Indirect(field); name == "" && declared.Anonymous && inner.Kind() == reflect.Struct {
			embedded = append(embedded, inner)
			continue
		}
		if name == "" {
			name = declared.Name
		}
		if tag == "-" || !declared.IsExported() || visited[name] {
			continue
		}
		visited[name] = true
		_, isPresent := fields[name]
		if kind := field.Kind(); !isPresent && options != "" && kind != reflect.String && kind != reflect.Struct {
			fields[name], _ = encodeValue(field.Interface()) // A zero value without an encoding stays absent.
			if fields[name] != nil && strings.Contains(options, "string") {
				fields[name] = fmt.Sprint(fields[name])
			}
		}
		if restoreZeroValues(field, fields[name]); fields[name] == nil {
			delete(fields, name)
		}
	}
	for _, inner := range embedded {
		restoreFields(inner, fields, visited)
	}
}
