package metad

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// goldenFile has version 1 of the format, which every later release must read. Never change it.
const goldenFile = "testdata/version-1.cache"

var goldenFilter = Fields{"selector": "tier in (gold)", "size": Fields{"gte": 1}}

func readFile(t *testing.T, path string) string {
	t.Helper()
	content, err := os.ReadFile(path)
	must(t, err)
	return string(content)
}

// startFrom returns a cache whose file has this content, and the path of the file.
func startFrom(t *testing.T, content string, config CacheConfig[site]) (*testCache, string) {
	config.File = filepath.Join(t.TempDir(), "sites.cache")
	must(t, os.WriteFile(config.File, []byte(content), 0o600))
	if config.Filter == nil {
		config.Filter = goldenFilter
	}
	return newTestCache(t, config), config.File
}

// loadAndSave loads a snapshot, and makes the save with which Run ends.
func (c *testCache) loadAndSave(records ...string) {
	if c.file != nil {
		defer c.startSaving()()
	}
	c.load(records...)
}

func TestGoldenFileIsWrittenAndRead(t *testing.T) {
	path := filepath.Join(t.TempDir(), "new", "sites.cache")
	writer := newTestCache(t, CacheConfig[site]{File: path, Filter: goldenFilter})
	must(t, writer.fileErr)
	const times = `"createdAt":"2026-12-21T05:00:00.000Z","updatedAt":"2026-12-21T05:03:10.250Z"`
	writer.loadAndSave(
		`{"id":"b","version":7,`+times+`,"data":{"cell":"zürich","size":9007199254740991}}`,
		`{"id":"a/1","version":42,`+times+`,"owner":"w3","fence":41,"ownedUntil":"2026-12-21T05:03:40.250Z",`+
			`"expiresAt":"2026-12-22T00:00:00.000Z","data":{"cell":"eu","size":1}}`,
	)
	equal(t, readFile(t, path), readFile(t, goldenFile))
	info, err := os.Stat(path)
	must(t, err)
	equal(t, info.Mode().Perm(), 0o600)

	c, _ := startFrom(t, readFile(t, goldenFile), CacheConfig[site]{})
	must(t, c.fileErr)
	c.wantRecords("a/1=eu b=zürich")
	equal(t, c.Status(), Status{Loaded: true, Records: 2})
	equal(t, c.content.position.String(), "m1.aa.1.10,2.10")
	equal(t, c.content.defaults, kindDefaults{"h1", 3})
	at := func(text string) time.Time {
		parsed, err := time.Parse(time.RFC3339, "2026-12-"+text+"Z")
		must(t, err)
		return parsed
	}
	got, _ := c.Get("a/1")
	equal(t, got, Record[site]{
		ID: "a/1", Version: 42, CreatedAt: at("21T05:00:00"), UpdatedAt: at("21T05:03:10.25"),
		Owner: "w3", Fence: 41, OwnedUntil: at("21T05:03:40.25"), ExpiresAt: at("22T00:00:00"), Data: site{"eu"},
	})
}

func TestFileOfAFlatClusterKeepsItsTenantsAndPosition(t *testing.T) {
	flat := func(tenant string) string {
		return `{"id":"db","tenantId":"` + tenant + `","resourceId":"db","data":{"cell":"eu"}}`
	}
	path := filepath.Join(t.TempDir(), "resources.cache")
	newTestCache(t, CacheConfig[site]{File: path, Filter: goldenFilter}).loadAndSave(flat("acme"), flat("bolt"))
	c, _ := startFrom(t, readFile(t, path), CacheConfig[site]{})
	must(t, c.fileErr)
	c.wantRecords("acme/db=eu bolt/db=eu")

	var saved position
	must(t, saved.UnmarshalText([]byte("m1.aa.1.10,m1.aa.2.7")))
	equal(t, saved.String(), "m1.aa.1.10,2.7")
}

func TestFileSurvivesAWindowsEditor(t *testing.T) {
	golden := readFile(t, goldenFile)
	crlf := strings.ReplaceAll(golden, "\n", "\r\n")
	for _, content := range []string{crlf, byteOrderMark + golden, byteOrderMark + strings.TrimSpace(crlf)} {
		c, _ := startFrom(t, content, CacheConfig[site]{})
		mentions(t, c.fileErr, "Windows")
		c.wantRecords("a/1=eu b=zürich")
	}
}

func TestNoTruncatedOrAlteredFileIsUsed(t *testing.T) {
	golden := readFile(t, goldenFile)
	path := filepath.Join(t.TempDir(), "sites.cache")
	for at := 0; at < len(golden)-1; at++ {
		for _, content := range []string{golden[:at], golden[:at] + string([]byte{golden[at] ^ 1}) + golden[at+1:]} {
			must(t, os.WriteFile(path, []byte(content), 0o600))
			c := newTestCache(t, CacheConfig[site]{File: path, Filter: goldenFilter})
			mentions(t, c.fileErr, path)
			c.wantError("b", ErrNotLoaded)
		}
	}
}

func TestUnusableCacheFileIsKeptBesideItsReplacement(t *testing.T) {
	golden := readFile(t, goldenFile)
	for reason, test := range map[string]struct {
		content string
		filter  Fields
	}{
		"it is damaged":           {strings.Replace(golden, `"eu"`, `"us"`, 1), nil},
		"version 2 of the format": {strings.Replace(golden, `"version":1,`, `"version":2,`, 1), nil},
		"the kind and filter":     {golden, Fields{}},
	} {
		c, path := startFrom(t, test.content, CacheConfig[site]{Filter: test.filter})
		mentions(t, c.fileErr, reason)
		c.wantError("b", ErrNotLoaded)
		c.loadAndSave(record("c", "us"))
		equal(t, readFile(t, path+".ignored"), test.content)
		newTestCache(t, c.config).wantRecords("c=us")
	}
}

func TestFileOfAnotherNamespaceOrPrefixIsNotUsed(t *testing.T) {
	for reason, client := range map[string]*Client{
		"namespace prod":  {subjectPrefix: "metad.v1", namespace: "test"},
		"prefix metad.v1": {subjectPrefix: "other.v1", namespace: "prod"},
	} {
		cache, err := NewCache(client, "site", CacheConfig[site]{File: goldenFile, Filter: goldenFilter})
		must(t, err)
		mentions(t, cache.fileErr, reason)
		equal(t, cache.Status().Loaded, false)
	}
}

func TestFileOfAnotherProgramIsLeftAlone(t *testing.T) {
	for content, reason := range map[string]string{
		"listen: 8080\n":                  "not the file of a Go cache",
		`{"format":1,"identity":{}}`:      "not the file of a Go cache",
		strings.Repeat(" ", 5000) + "end": "not the file of a Go cache",
		"\xff\xfe{\x00":                   "UTF-16",
	} {
		c, path := startFrom(t, content, CacheConfig[site]{})
		mentions(t, c.fileErr, reason)
		c.loadAndSave(record("c", "us"))
		c.wantRecords("c=us")
		equal(t, readFile(t, path), content)
	}
	mentions(t, newTestCache(t, CacheConfig[site]{File: t.TempDir()}).fileErr, "not a regular file")
}

func TestEmptyFileAndLeftoversAreReplaced(t *testing.T) {
	c, path := startFrom(t, "", CacheConfig[site]{})
	mentions(t, c.fileErr, "is empty")
	c.wantError("a", ErrNotLoaded)
	for _, suffix := range []string{".0123456789ab.tmp", ".notes.tmp"} {
		must(t, os.WriteFile(path+suffix, nil, 0o600))
	}
	c.loadAndSave()
	newTestCache(t, c.config).wantError("a", ErrNotFound)
	files, err := filepath.Glob(path + "*")
	must(t, err)
	equal(t, files, []string{path, path + ".notes.tmp"})
}

func TestFailedSaveIsReportedOnceAndRepeatedLater(t *testing.T) {
	folder := filepath.Join(t.TempDir(), "folder")
	c := newTestCache(t, CacheConfig[site]{File: filepath.Join(folder, "sites.cache")})
	must(t, os.WriteFile(folder, nil, 0o600))
	s := &saver[site]{cache: c.Cache}
	c.load(record("a", "eu"))
	s.save(false)
	s.save(true)
	equal(t, len(c.reports), 1)
	mentions(t, c.reports[0], "cannot save")
	must(t, os.Remove(folder))
	s.save(true)
	newTestCache(t, c.config).wantRecords("a=eu")
}

func TestFileOfAnotherIncarnationIsNotServed(t *testing.T) {
	c, _ := startFrom(t, readFile(t, goldenFile), CacheConfig[site]{})
	newWatcher(c.Cache).prepareRetry(&Error{Code: "INCARNATION_CHANGED"})
	c.wantError("b", ErrNotLoaded)
	c.load(record("c", "us"))
	c.wantRecords("c=us")
}

func TestBoundAppliesToTheFile(t *testing.T) {
	c, _ := startFrom(t, readFile(t, goldenFile), CacheConfig[site]{MaxStale: time.Hour})
	c.wantError("b", ErrStale)
}
