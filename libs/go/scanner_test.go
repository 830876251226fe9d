package metad

import (
	"encoding/json"
	"testing"
)

var usualRecords = []string{
	`{"kind":"site","namespace":"prod","id":"zürich/a,b:{c}","version":42,"createdAt":"2026-12-21T05:00:00.000Z",` +
		`"updatedAt":"2026-12-21T05:03:10.250Z","owner":"w3","fence":41,"ownedUntil":"2026-12-21T05:03:40.250Z",` +
		`"expiresAt":"2026-12-22T00:00:00.000Z","data":{"cell":"\"}],\\","id":"inner","list":[{"a":[]},null,-1.5e3]}}`,
	`{"data":{},"later":[{"id":"inner"}],"flag":true,"id":"db","tenantId":"acme","resourceId":"db"}`,
}

func decodeBatch(t *testing.T, text string) []wireRecord {
	var m struct{ Records []wireRecord }
	must(t, json.Unmarshal([]byte(text), &m))
	return m.Records
}

func TestScannerAgreesWithEncodingJSON(t *testing.T) {
	usual := batch(usualRecords...)
	records, ok := scanBatch(nil, []byte(usual))
	equal(t, ok, true)
	equal(t, records, decodeBatch(t, usual))

	for at := range usual {
		if _, ok := scanBatch(nil, []byte(usual[:at])); ok {
			t.Errorf("the scanner accepted the first %d bytes", at)
		}
		for _, text := range alterationsAt(usual, at) {
			if records, ok := scanBatch(nil, []byte(text)); ok && json.Valid([]byte(text)) {
				equal(t, records, decodeBatch(t, text))
			}
		}
	}
}

func alterationsAt(usual string, at int) (texts []string) {
	for _, inserted := range []string{"", " ", `"`, `\`, `\"`, ",", ":", "{", "}", "[", "]", "0", "\xff"} {
		texts = append(texts, usual[:at]+inserted+usual[at:], usual[:at]+inserted+usual[at+1:])
	}
	return texts
}

func TestScannedRepliesAgreeWithEncodingJSON(t *testing.T) {
	scan := func(text string) bool {
		var scanned, want queryReply
		ok := scanned.scan([]byte(text))
		if ok && !json.Valid([]byte(text)) {
			return true
		}
		if ok {
			must(t, json.Unmarshal([]byte(text), &want))
		}
		equal(t, scanned, want)
		return ok
	}
	lookup := `{"item":` + usualRecords[0] + `,"position":"m1.aa.1.10","lagMs":0}`
	for _, usual := range []string{lookup, page("", usualRecords[1]), page("next", usualRecords...)} {
		equal(t, scan(usual), true)
		for at := range usual {
			equal(t, scan(usual[:at]), false)
			for _, text := range alterationsAt(usual, at) {
				scan(text)
			}
		}
	}
}

func TestUnusualBatchIsLoadedToo(t *testing.T) {
	c := newTestCache(t, CacheConfig[site]{})
	c.load(record("a", "eu"), `{"id":"b\"\u00fc","owner":null,"expiresAt":null,"data": {"cell":"us"}}`)
	c.wantRecords(`a=eu b"ü=us`)
}
