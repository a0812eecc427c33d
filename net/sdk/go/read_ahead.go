package queen

import (
	"encoding/json"
	"slices"
	"strings"
	"sync"
	"time"

	"queen/internal/strictjson"
)

const (
	// An older marker is read again, so that a handler rarely runs for a fact that was marked since.
	maxMarkerAge   = 250 * time.Millisecond
	maxPredictions = 64
	// Predicting ends for a handler that gains nothing from it.
	maxUnusedPredictions = 4
	maxFieldDepth        = 2
)

// A markerCache holds the markers that a batch's handlers will probably ask for, so that each does
// not cost a round trip. The commit checks their versions like those of any other read.
type markerCache struct{ sync.Map }

type cachedMarker struct {
	storedKey
	readAt time.Time
}

func markerID(group, key string) keyID { return keyID{markerNamespace, escape(group) + "/" + key} }

func (c *markerCache) put(id keyID, version int64, now time.Time) {
	marker := cachedMarker{readAt: now}
	if version != 0 {
		marker.storedKey = storedKey{json.RawMessage("true"), version}
	}
	c.Store(id, marker)
}

// readAhead predicts the markers of one partition's later messages.
type readAhead struct {
	messages []*rawMessage
	markers  *markerCache
	unused   int
}

// take returns each marker only once, because the step that takes it probably sets it.
func (r *readAhead) take(id keyID, now time.Time) (storedKey, bool) {
	entry, _ := r.markers.LoadAndDelete(id)
	marker, found := entry.(cachedMarker)
	if !found || now.Sub(marker.readAt) > maxMarkerAge {
		return storedKey{}, false
	}
	r.unused = 0
	return marker.storedKey, true
}

// predict replaces the longest field of message in a marker's key by that field of each later message.
func (r *readAhead) predict(id keyID, message *rawMessage) (predicted []keyID) {
	later := r.messages[slices.Index(r.messages, message)+1:]
	if id.Namespace != markerNamespace || len(later) == 0 || r.unused >= maxUnusedPredictions {
		return nil
	}
	r.unused++
	_, fact, _ := strings.Cut(id.Key, "/")
	var longest field
	for _, candidate := range fieldsOf(message) {
		if len(candidate.text) > len(longest.text) && strings.Contains(fact, candidate.text) {
			longest = candidate
		}
	}
	if longest.text == "" {
		return nil
	}
	start := strings.LastIndex(id.Key, longest.text)
	for _, other := range later[:min(len(later), maxPredictions)] {
		text := longest.in(other)
		key := id.Key[:start] + text + id.Key[start+len(longest.text):]
		if text != "" && len(key) <= maxKeyBytes && !strings.Contains(key, "\x00") {
			predicted = append(predicted, keyID{markerNamespace, key})
		}
	}
	return predicted
}

// A field is a string or number of one message, with the way to find it in another.
type field struct {
	text string
	in   func(*rawMessage) string
}

func fieldsOf(message *rawMessage) []field {
	fields := append(payloadFields(message.Data, nil),
		field{message.TransactionID, func(m *rawMessage) string { return m.TransactionID }},
		field{message.ID, func(m *rawMessage) string { return m.ID }})
	for name, value := range message.Headers {
		fields = append(fields, field{value, func(m *rawMessage) string { return m.Headers[name] }})
	}
	return fields
}

func payloadFields(value json.RawMessage, path []string) (fields []field) {
	if text := scalarText(value); text != "" {
		return []field{{text, func(m *rawMessage) string {
			value := m.Data
			for _, name := range path {
				value = strictjson.Members(value)[name]
			}
			return scalarText(value)
		}}}
	}
	if len(path) < maxFieldDepth {
		for name, member := range strictjson.Members(value) {
			fields = append(fields, payloadFields(member, append(slices.Clip(path), name))...)
		}
	}
	return fields
}

// scalarText returns a JSON string or number as text, and "" for any other value.
func scalarText(value json.RawMessage) (text string) {
	switch {
	case len(value) == 0:
	case value[0] == '-' || '0' <= value[0] && value[0] <= '9':
		return string(value)
	case value[0] == '"' && json.Unmarshal(value, &text) == nil:
		return text
	}
	return ""
}
