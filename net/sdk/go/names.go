package queen

import (
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"net/url"
	"os"
	"strings"
	"sync"
	"time"

	"queen/internal/strictjson"
)

// newID returns a UUID of version 7.
func newID() string {
	var id [16]byte
	binary.BigEndian.PutUint64(id[:], uint64(time.Now().UnixMilli())<<16)
	rand.Read(id[6:])
	id[6], id[8] = id[6]&0x0f|0x70, id[8]&0x3f|0x80
	return fmt.Sprintf("%x-%x-%x-%x-%x", id[:4], id[4:6], id[6:8], id[8:10], id[10:])
}

// processName identifies this process to operators, in leases and locks.
var processName = sync.OnceValue(func() string {
	host, err := os.Hostname()
	if err != nil {
		host = "unknown"
	}
	return fmt.Sprintf("%s:%d", truncate(host, 100), os.Getpid())
})

var componentSpelling = strings.NewReplacer("+", "%20", "%21", "!", "%27", "'", "%28", "(", "%29", ")", "%2A", "*")

// escape equals JavaScript's encodeURIComponent, which defines the keys of markers for all SDKs.
func escape(name string) string { return componentSpelling.Replace(url.QueryEscape(name)) }

// checkName rejects the empty name, which is usually a field that was never set.
func checkName(subject, name string) error {
	if name == "" {
		return fmt.Errorf("queen: %s is empty", subject)
	}
	return strictjson.CheckStrings(name)
}

// checkKey is like checkName, for a name that becomes part of a key.
func checkKey(subject, name string, maxBytes int) error {
	if len(name) > maxBytes || strings.Contains(name, "\x00") {
		return fmt.Errorf("queen: %s must have at most %d bytes, and no NUL", subject, maxBytes)
	}
	return checkName(subject, name)
}

// route joins and escapes the segments of an API path.
func route(segments ...string) string {
	path := "/api/v1"
	for _, segment := range segments {
		path += "/" + escape(segment)
	}
	return path
}

// parameters are the members of a query string or a JSON object.
type parameters map[string]any

// withoutZeros removes the members for which the broker's default applies.
func (p parameters) withoutZeros() parameters {
	for name, value := range p {
		if value == "" || value == 0 || value == int64(0) {
			delete(p, name)
		}
	}
	return p
}

func (p parameters) values() url.Values {
	values := url.Values{}
	for name, value := range p {
		values.Set(name, fmt.Sprint(value))
	}
	return values
}

// truncate cuts text at a character boundary.
func truncate(text string, maxBytes int) string {
	return strings.ToValidUTF8(text[:min(len(text), maxBytes)], "")
}

func formatTime(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return t.UTC().Format("2006-01-02T15:04:05.000Z")
}

func pointer[T any](value T) *T { return &value }

// A nameSet remembers up to 10,000 names, and then starts over. It is safe for concurrent use.
type nameSet struct {
	mu    sync.Mutex
	names map[string]bool
}

// add reports whether the name is new.
func (s *nameSet) add(name string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.names[name] {
		return false
	}
	if s.names == nil || len(s.names) == 10_000 {
		s.names = map[string]bool{}
	}
	s.names[name] = true
	return true
}

func (s *nameSet) has(name string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.names[name]
}

func (s *nameSet) remove(name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.names, name)
}
