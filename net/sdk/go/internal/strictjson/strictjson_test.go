package strictjson

import (
	"encoding/json"
	"sync"
	"testing"
	"time"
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

func TestMarshalAcceptsHiddenFieldsThatLoseNoData(t *testing.T) {
	value := struct {
		sync.Mutex
		At  time.Time
		Set map[string]struct{}
	}{Set: map[string]struct{}{"a": {}}}
	if _, err := Marshal(&value); err != nil {
		t.Error(err)
	}
}
