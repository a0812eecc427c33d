package strictjson

import (
	"encoding/json"
	"testing"
)

func TestUnmarshalRejectsOnlyWhatWouldChange(t *testing.T) {
	for text, valid := range map[string]bool{
		`{"text":"\ud83d"}`:              false,
		`{"text":"\ud83d\udc1d \uFFFD"}`: true,
		`{"raw":"\ud83d","x":"\udc00"}`:  true,
		`{"rate":[9007199254740993]}`:    false,
		`{"rate":[9007199254740992]}`:    true,
		`{"rate":[0.10000000000000001]}`: true,
	} {
		var target struct {
			Text string
			Raw  json.RawMessage
			Rate []float64
		}
		if err := Unmarshal([]byte(text), &target); (err == nil) != valid {
			t.Errorf("%s: got error %v", text, err)
		}
	}
}
