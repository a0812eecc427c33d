package identity

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
)

// Content returns a digest that is the same for equal messages, in every SDK. The name is a
// transaction id that the application chose.
func Content(payload json.RawMessage, headers map[string]string, name string) (string, error) {
	var data any
	decoder := json.NewDecoder(bytes.NewReader(payload))
	decoder.UseNumber()
	if err := decoder.Decode(&data); err != nil {
		return "", fmt.Errorf("queen: cannot read the payload for its identity: %w", err)
	}
	own := map[string]any{}
	for header, value := range headers {
		if !slices.Contains([]string{Header, "traceparent", "tracestate", "baggage"}, header) {
			own[header] = value
		}
	}
	return Digest(string(appendCanonical(nil, []any{data, own, name}))), nil
}

func appendCanonical(text []byte, value any) []byte {
	switch value := value.(type) {
	case string:
		return fmt.Appendf(text, "s%d:%s", len(value), value)
	case bool:
		if value {
			return append(text, 't')
		}
		return append(text, 'f')
	case json.Number:
		number, _ := value.Float64() // An overflow is an infinity in the other SDKs too.
		if math.Abs(number) >= 1<<53 && !strings.ContainsAny(string(value), ".eE") {
			return fmt.Appendf(text, "i%s:", value)
		}
		if number == 0 {
			number = math.Abs(number)
		}
		return fmt.Appendf(text, "d%016x", math.Float64bits(number))
	case []any:
		text = fmt.Appendf(text, "a%d:", len(value))
		for _, element := range value {
			text = appendCanonical(text, element)
		}
		return text
	case map[string]any:
		text = fmt.Appendf(text, "o%d:", len(value))
		for _, name := range slices.Sorted(maps.Keys(value)) {
			text = appendCanonical(appendCanonical(text, name), value[name])
		}
		return text
	}
	return append(text, 'n')
}
