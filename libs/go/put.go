package metad

import (
	"encoding/json"
	"fmt"
	"reflect"
	"sort"
	"strings"
)

// mayBePut is true for the name of a custom kind's put, and for a declared command with a similar name.
func mayBePut(name string) bool { return strings.HasPrefix(name, "Put") && name != "PutRoute" }

// withKnownFields returns a command whose puts name the fields that the program knows, so that the node
// keeps all others. notPuts has the paths of the knownFields that the node has rejected.
func withKnownFields(name string, body command, notPuts map[string]bool) (command, error) {
	hasSteps := name == "Batch" || name == "Transaction"
	if !hasSteps && (!mayBePut(name) || notPuts["knownFields"]) {
		return body, nil
	}
	encoded, err := encodeValue(body.Data)
	if err != nil {
		return command{}, &causedError{ErrInvalidArgument, err}
	}
	data, isObject := encoded.(object)
	if !isObject {
		return body, nil
	}
	given := reflect.ValueOf(body.Data)
	body.Data = data
	if !hasSteps {
		body.KnownFields = takeKnownFields(given, data)
		return body, nil
	}
	steps, _ := data["commands"].([]any)
	givenSteps := concreteValue(membersOf(given)["commands"])
	for i, element := range steps {
		step, _ := element.(object)
		stepName, _ := step["command"].(string)
		stepData, isObject := step["data"].(object)
		if !isObject || !mayBePut(stepName) || step["knownFields"] != nil || notPuts[fmt.Sprintf("data.commands.%d.knownFields", i)] {
			continue
		}
		var givenData reflect.Value
		if kind := givenSteps.Kind(); kind == reflect.Slice || kind == reflect.Array {
			givenData = membersOf(givenSteps.Index(i))["data"]
		}
		step["knownFields"] = takeKnownFields(givenData, stepData)
	}
	return body, nil
}

// takeKnownFields returns the names in a put's data and in its type. It deletes the nulls from the data,
// because a put removes a known field by omitting it.
func takeKnownFields(given reflect.Value, data object) []string {
	names := []string{}
	for name := range membersOf(given) {
		if _, isSent := data[name]; !isSent {
			names = append(names, name)
		}
	}
	for name, value := range data {
		if names = append(names, name); value == nil {
			delete(data, name)
		}
	}
	sort.Strings(names)
	return names
}

// noteCommandsThatAreNotPuts adds the paths at which the node has found knownFields in another command
// than a put, and reports whether any of them is new. Such a rejection precedes the log.
func noteCommandsThatAreNotPuts(err error, notPuts map[string]bool) bool {
	reply := asReply(err)
	if reply == nil {
		return false
	}
	var details struct {
		Faults []struct{ Field, Reason string }
	}
	_ = json.Unmarshal(reply.Details, &details)
	count := len(notPuts)
	for _, fault := range details.Faults {
		if fault.Reason == "is possible only in a put" {
			notPuts[fault.Field] = true
		}
	}
	return len(notPuts) > count
}

// concreteValue follows pointers and interfaces. The result is invalid for nil, and for a type that encodes itself.
func concreteValue(value reflect.Value) reflect.Value {
	for value.Kind() == reflect.Pointer || value.Kind() == reflect.Interface {
		value = value.Elem()
	}
	if value.IsValid() && reflect.PointerTo(value.Type()).Implements(marshalerType) {
		return reflect.Value{}
	}
	return value
}

// membersOf returns the values of a map or a struct by their JSON names, including those that omitempty omits.
func membersOf(value reflect.Value) map[string]reflect.Value {
	members := map[string]reflect.Value{}
	switch value = concreteValue(value); value.Kind() {
	case reflect.Map:
		for entries := value.MapRange(); entries.Next(); {
			if key := entries.Key(); key.Kind() == reflect.String {
				members[key.String()] = entries.Value()
			}
		}
	case reflect.Struct:
		for i := 0; i < value.NumField(); i++ {
			declared := value.Type().Field(i)
			tag := declared.Tag.Get("json")
			name, _, _ := strings.Cut(tag, ",")
			switch {
			case name == "" && declared.Anonymous && reflect.Indirect(value.Field(i)).Kind() == reflect.Struct:
				// An outer field hides an embedded one of the same name.
				for name, member := range membersOf(value.Field(i)) {
					if _, isHidden := members[name]; !isHidden {
						members[name] = member
					}
				}
			case tag == "-" || !declared.IsExported():
			case name == "":
				members[declared.Name] = value.Field(i)
			default:
				members[name] = value.Field(i)
			}
		}
	}
	return members
}
