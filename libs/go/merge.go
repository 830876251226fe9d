package metad

import (
	"encoding/json"
	"fmt"
	"reflect"
)

// mergeValue applies a program's change to a stored JSON value. The arguments before and after are that
// value as the program's type encodes it, so they lack the properties that the type does not have.
func mergeValue(path string, stored, before, after any) (any, error) {
	switch after := after.(type) {
	case object:
		stored, isStored := stored.(object)
		if before, ok := before.(object); ok && isStored {
			return mergeObject(path, stored, before, after)
		}
	case []any:
		stored, _ := stored.([]any)
		if before, ok := before.([]any); ok && len(before) == len(stored) {
			return mergeList(path, stored, before, after)
		}
	}
	return after, nil
}

func mergeObject(path string, stored, before, after object) (merged object, err error) {
	merged = object{}
	for name, value := range stored {
		_, wasKnown := before[name]
		if _, isKept := after[name]; isKept || !wasKnown {
			merged[name] = value
		}
	}
	for name, value := range after {
		if old, wasKnown := before[name]; wasKnown && reflect.DeepEqual(old, value) {
			continue
		}
		if merged[name], err = mergeValue(path+"."+name, stored[name], before[name], value); err != nil {
			return nil, err
		}
	}
	return merged, nil
}

// mergeList keeps the stored form of each element that is unchanged, even if it has moved.
func mergeList(path string, stored, before, after []any) ([]any, error) {
	unmatched := map[string][]int{}
	for i, element := range before {
		text := canonicalText(element)
		unmatched[text] = append(unmatched[text], i)
	}
	merged, isKept, hasNew := make([]any, len(after)), map[string]bool{}, false
	for i, element := range after {
		text := canonicalText(element)
		if indexes := unmatched[text]; len(indexes) > 0 {
			merged[i], unmatched[text], isKept[text] = stored[indexes[0]], indexes[1:], true
		} else {
			merged[i], hasNew = element, true
		}
	}
	// An unmatched element was removed, unless a new one is its edited form or an equal one was meant.
	for text, indexes := range unmatched {
		for _, i := range indexes {
			if unknown := findUnknownProperty(stored[i], before[i]); unknown != "" && (hasNew || isKept[text]) {
				return nil, fmt.Errorf("%w: the update could erase %s[%d]%s; add that field to the program's type, without omitempty",
					ErrInvalidArgument, path, i, unknown)
			}
		}
	}
	return merged, nil
}

func canonicalText(value any) string {
	text, _ := json.Marshal(value) // The value has been decoded from JSON.
	return string(text)
}

// findUnknownProperty returns the path of a property that stored has and known lacks, or "".
func findUnknownProperty(stored, known any) string {
	switch stored := stored.(type) {
	case object:
		known, _ := known.(object)
		for name, value := range stored {
			nested, isKnown := known[name]
			if path := findUnknownProperty(value, nested); path != "" || !isKnown {
				return "." + name + path
			}
		}
	case []any:
		known, _ := known.([]any)
		for i := 0; i < len(stored) && i < len(known); i++ {
			if path := findUnknownProperty(stored[i], known[i]); path != "" {
				return fmt.Sprintf("[%d]%s", i, path)
			}
		}
	}
	return ""
}
