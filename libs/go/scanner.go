package metad

import (
	"bytes"
	"strconv"
	"time"
	"unicode/utf8"
)

// recordScanner reads the records of a message. Their Data refer to the message's bytes.
//
// Decoding records with encoding/json alone spends most of its time on the fields around each
// record's data. The scanner reads those fields directly. It knows only the compact form that nodes
// send, and returns false for any other message, which the caller then passes to encoding/json. It
// does not validate the values that it skips, or the data, which encoding/json decodes later.
type recordScanner struct{ rest []byte }

// scanBatch appends the records of a snapshot-batch message.
func scanBatch(records []wireRecord, message []byte) ([]wireRecord, bool) {
	s := recordScanner{rest: message}
	if !s.skip(`{"event":"snapshot-batch","records":[`) {
		return nil, false
	}
	records, ok := s.scanRecords(records)
	return records, ok && s.skip(`],"position":`) && s.nextValue() != nil && string(s.rest) == "}"
}

// queryReply is the reply to a lookup, which has an item, or a page of a list.
type queryReply struct {
	Item   wireRecord
	Items  []wireRecord
	Cursor string
}

// scan fills the reply, or returns false and leaves it unchanged.
func (r *queryReply) scan(message []byte) bool {
	var reply queryReply
	s, ok := recordScanner{rest: message}, false
	if s.skip(`{"item":`) {
		ok = s.scanRecord(&reply.Item)
	} else if s.skip(`{"items":[`) {
		reply.Items, ok = s.scanRecords(nil)
		ok = ok && s.skip("]")
	}
	if ok && s.skip(`,"cursor":`) {
		ok = setText(&reply.Cursor, s.nextValue())
	}
	ok = ok && s.skip(`,"position":`) && s.nextValue() != nil &&
		s.skip(`,"lagMs":`) && s.nextValue() != nil && string(s.rest) == "}"
	if ok {
		*r = reply
	}
	return ok
}

// scanRecords appends one or more records that are separated by commas.
func (s *recordScanner) scanRecords(records []wireRecord) ([]wireRecord, bool) {
	for hasMore := true; hasMore; hasMore = s.skip(",") {
		records = append(records, wireRecord{})
		if !s.scanRecord(&records[len(records)-1]) {
			return nil, false
		}
	}
	return records, true
}

// skip consumes text if the rest begins with it.
func (s *recordScanner) skip(text string) bool {
	if len(s.rest) < len(text) || string(s.rest[:len(text)]) != text {
		return false
	}
	s.rest = s.rest[len(text):]
	return true
}

func (s *recordScanner) scanRecord(record *wireRecord) bool {
	if !s.skip("{") {
		return false
	}
	for hasMore := true; hasMore; hasMore = s.skip(",") {
		name, isPlain := unquotePlain(s.nextValue())
		if !isPlain || !s.skip(":") {
			return false
		}
		if value := s.nextValue(); value == nil || !setField(record, name, value) {
			return false
		}
	}
	return s.skip("}")
}

// nextValue consumes one JSON value, and returns nil if the message ends within the value.
func (s *recordScanner) nextValue() []byte {
	rest, depth := s.rest, 0
	for at := 0; at < len(rest); at++ {
		switch c := rest[at]; {
		case c == '"':
			for at++; at < len(rest) && rest[at] != '"'; at++ {
				if rest[at] == '\\' {
					at++
				}
			}
		case c == '{' || c == '[':
			depth++
		case depth > 0 && (c == '}' || c == ']'):
			depth--
		case depth == 0 && (c == ',' || c == ':' || c == '}' || c == ']'):
			s.rest = rest[at:]
			return rest[:at]
		}
	}
	return nil
}

// setField stores a field of a record, and returns false if its value has an unusual form.
func setField(record *wireRecord, name, value []byte) bool {
	switch string(name) {
	case "id":
		return setText(&record.ID, value)
	case "tenantId":
		return setText(&record.TenantID, value)
	case "resourceId":
		return setText(&record.ResourceID, value)
	case "owner":
		return setText(&record.Owner, value)
	case "version":
		return setInteger(&record.Version, value)
	case "fence":
		return setInteger(&record.Fence, value)
	case "createdAt":
		return setTime(&record.CreatedAt, value)
	case "updatedAt":
		return setTime(&record.UpdatedAt, value)
	case "ownedUntil":
		record.OwnedUntil = new(time.Time)
		return setTime(record.OwnedUntil, value)
	case "expiresAt":
		record.ExpiresAt = new(time.Time)
		return setTime(record.ExpiresAt, value)
	case "data":
		record.Data = bytes.TrimSpace(value)
	}
	return true
}

func setText(field *string, value []byte) bool {
	text, isPlain := unquotePlain(value)
	*field = string(text)
	return isPlain && utf8.Valid(text)
}

func setInteger(field *int64, value []byte) bool {
	number, err := strconv.ParseInt(string(value), 10, 64)
	*field = number
	return err == nil
}

// setTime reads a time in the one form that nodes send, several times faster than time.Parse.
func setTime(field *time.Time, value []byte) bool {
	const form = `"0000-00-00T00:00:00.000Z"`
	if len(value) != len(form) {
		return false
	}
	var parts [7]int
	part := -1
	for at, c := range value {
		switch {
		case form[at] == '0' && '0' <= c && c <= '9':
			parts[part] = parts[part]*10 + int(c-'0')
		case form[at] == c:
			part++
		default:
			return false
		}
	}
	*field = time.Date(parts[0], time.Month(parts[1]), parts[2], parts[3], parts[4], parts[5], parts[6]*1e6, time.UTC)
	return true
}

// unquotePlain returns the content of a JSON string that has no escape sequences.
func unquotePlain(value []byte) ([]byte, bool) {
	if len(value) < 2 || value[0] != '"' || value[len(value)-1] != '"' || bytes.IndexByte(value, '\\') >= 0 {
		return nil, false
	}
	return value[1 : len(value)-1], true
}
