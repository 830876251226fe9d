package metad

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"sort"
)

const (
	fileFormat  = "metad-go-cache"
	fileVersion = 1
	// fileBeginning is the same in all versions of the format.
	fileBeginning = `{"format":"` + fileFormat + `"`
	byteOrderMark = "\xef\xbb\xbf"
	// lineBytesMax is the largest message that a broker can carry. A longer line counts as damage.
	lineBytesMax = 64 << 20
)

var (
	errFileDamaged  = errors.New("it is damaged")
	temporarySuffix = regexp.MustCompile(`\.[0-9a-f]{12}\.tmp$`)
)

// fileIdentity says which records a file holds. Only a cache with an equal identity uses the file.
type fileIdentity struct {
	SubjectPrefix string          `json:"subjectPrefix"`
	Namespace     string          `json:"namespace"`
	Filter        json.RawMessage `json:"filter"`
}

type fileHeader struct {
	Format  string `json:"format"`
	Version int    `json:"version"`
	fileIdentity
	Position position `json:"position"`
	kindDefaults
}

// savedContent is what a file stores.
type savedContent struct {
	position position
	defaults kindDefaults
	records  []*wireRecord
}

// cacheFile is the file of a cache. It has one line of JSON for the header, one for each record in
// the order of the ids, and a last line with the SHA-256 of the earlier lines. The checksum is that
// of the text without a byte order mark and with line feeds, so the file survives a Windows editor.
type cacheFile struct {
	path     string
	identity fileIdentity
	// isForbidden is true if the path has something that the cache must not replace.
	isForbidden bool
	// mustKeep is true if the path has an unusable cache file, which the next write renames.
	mustKeep            bool
	hasRemovedLeftovers bool
}

// read returns the content, or nil if there is none to use. The error is a warning for the user, and
// can accompany usable content.
func (f *cacheFile) read() (*savedContent, error) {
	info, err := os.Stat(f.path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, nil
	case err != nil:
		return nil, f.forbid(err)
	case !info.Mode().IsRegular():
		return nil, f.forbid(errors.New("it is not a regular file"))
	}
	file, err := os.Open(f.path)
	if err != nil {
		return nil, f.forbid(err)
	}
	defer file.Close()

	reader := bufio.NewReader(file)
	head, err := reader.Peek(reader.Size())
	if err != nil && err != io.EOF {
		return nil, f.forbid(err)
	}
	isWhole := err == io.EOF
	text := bytes.TrimPrefix(head, []byte(byteOrderMark))
	isConverted := len(text) < len(head) || bytes.Contains(text, []byte("\r\n"))
	switch {
	case isWhole && len(bytes.TrimSpace(text)) == 0:
		return nil, fmt.Errorf("the file %s is empty, and will be replaced", f.path)
	case bytes.HasPrefix(text, []byte("\xff\xfe")), bytes.HasPrefix(text, []byte("\xfe\xff")):
		return nil, f.forbid(errors.New("it is encoded in UTF-16, but must be UTF-8"))
	case !bytes.HasPrefix(text, []byte(fileBeginning)) && !bytes.HasPrefix([]byte(fileBeginning), text):
		return nil, f.forbid(errors.New("it is not the file of a Go cache"))
	}
	_, _ = reader.Discard(len(head) - len(text)) // These bytes are in the buffer.

	saved, err := f.parse(reader)
	if err != nil {
		f.mustKeep = true
		return nil, fmt.Errorf("the file %s is not used, and will be renamed to %s: %w", f.path, f.ignoredPath(), err)
	}
	if isConverted {
		return saved, fmt.Errorf("the file %s has been saved by a Windows program; its records are intact, and are used", f.path)
	}
	return saved, nil
}

func (f *cacheFile) forbid(reason error) error {
	f.isForbidden = true
	return fmt.Errorf("the file %s is neither used nor replaced, so nothing is saved; "+
		"remove the file or choose another path, and restart: %w", f.path, reason)
}

func (f *cacheFile) ignoredPath() string { return f.path + ".ignored" }

func (f *cacheFile) parse(reader io.Reader) (*savedContent, error) {
	lines := bufio.NewScanner(reader) // The scanner drops the carriage return at the end of a line.
	lines.Buffer(nil, lineBytesMax)
	hash := sha256.New()
	parseLine := func(value any) error {
		hash.Write(lines.Bytes())
		hash.Write([]byte{'\n'})
		return json.Unmarshal(lines.Bytes(), value)
	}

	var header fileHeader
	var version struct{ Version int }
	if !lines.Scan() || json.Unmarshal(lines.Bytes(), &version) != nil {
		return nil, errFileDamaged
	}
	if version.Version != fileVersion {
		return nil, fmt.Errorf("it has version %d of the format, and this release reads version %d", version.Version, fileVersion)
	}
	if parseLine(&header) != nil || header.Position.isEmpty() {
		return nil, errFileDamaged
	}
	saved := &savedContent{position: header.Position, defaults: header.kindDefaults}
	for lines.Scan() && bytes.HasPrefix(lines.Bytes(), []byte(`{"id":`)) {
		record := &wireRecord{}
		if parseLine(record) != nil {
			return nil, errFileDamaged
		}
		saved.records = append(saved.records, record)
	}
	if lines.Text() != checksumLine(hash.Sum(nil)) {
		return nil, errFileDamaged
	}
	if err := f.identity.compare(header.fileIdentity); err != nil {
		return nil, err
	}
	return saved, nil
}

func checksumLine(sum []byte) string { return fmt.Sprintf(`{"sha256":"%x"}`, sum) }

func (i fileIdentity) compare(saved fileIdentity) error {
	switch {
	case saved.SubjectPrefix != i.SubjectPrefix:
		return fmt.Errorf("it was saved with the subject prefix %s", saved.SubjectPrefix)
	case saved.Namespace != i.Namespace:
		return fmt.Errorf("it was saved for the namespace %s", saved.Namespace)
	case !bytes.Equal(saved.Filter, i.Filter):
		return fmt.Errorf("it was saved with the kind and filter %s", saved.Filter)
	}
	return nil
}

// write replaces the file atomically. It sorts the records of saved.
func (f *cacheFile) write(saved *savedContent) error {
	if err := os.MkdirAll(filepath.Dir(f.path), 0o700); err != nil {
		return err
	}
	if !f.hasRemovedLeftovers {
		f.removeLeftovers()
	}
	temporary := fmt.Sprintf("%s.%x.tmp", f.path, randomBytes(6))
	file, err := os.OpenFile(temporary, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	defer os.Remove(temporary)
	defer file.Close()
	if err := f.encode(file, saved); err != nil {
		return err
	}
	if err := file.Sync(); err != nil {
		return err
	}
	if err := file.Close(); err != nil {
		return err
	}
	if f.mustKeep {
		if err := os.Rename(f.path, f.ignoredPath()); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		f.mustKeep = false
	}
	return os.Rename(temporary, f.path)
}

func (f *cacheFile) encode(file io.Writer, saved *savedContent) error {
	records := saved.records
	sort.Slice(records, func(i, j int) bool { return records[i].fullID() < records[j].fullID() })
	hash := sha256.New()
	buffer := bufio.NewWriter(io.MultiWriter(file, hash))
	encoder := json.NewEncoder(buffer)
	if err := encoder.Encode(fileHeader{fileFormat, fileVersion, f.identity, saved.position, saved.defaults}); err != nil {
		return err
	}
	for _, record := range records {
		if err := encoder.Encode(record); err != nil {
			return err
		}
	}
	if err := buffer.Flush(); err != nil {
		return err
	}
	_, err := fmt.Fprintln(file, checksumLine(hash.Sum(nil)))
	return err
}

// removeLeftovers removes the temporary files of processes that were killed during a save. A failure
// does not prevent saving.
func (f *cacheFile) removeLeftovers() {
	f.hasRemovedLeftovers = true
	folder := filepath.Dir(f.path)
	files, _ := os.ReadDir(folder)
	for _, file := range files {
		name := file.Name()
		if at := temporarySuffix.FindStringIndex(name); at != nil && name[:at[0]] == filepath.Base(f.path) {
			_ = os.Remove(filepath.Join(folder, name))
		}
	}
}
