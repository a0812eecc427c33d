package strictjson

import (
	"encoding/json"
	"math/big"
	"strings"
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

func TestANumberWithAPointerEncoderIsStoredOrRejectedWhereverItIs(t *testing.T) {
	type wallet struct {
		Wei  big.Int
		Tags struct{}
	}
	number := *big.NewInt(1250)
	held := wallet{Wei: number}
	for _, value := range []any{&number, &held, []wallet{held}, map[string]*wallet{"a": &held}, &[1]wallet{held}} {
		if text, err := Marshal(value); err != nil || !strings.Contains(string(text), "1250") {
			t.Errorf("%T: got %s, %v", value, text, err)
		}
	}
	for _, value := range []any{number, held, &[]any{held}, &map[string]wallet{"a": held}, [1]wallet{held}, struct{ big.Int }{number}, *big.NewRat(1, 3)} {
		if text, err := Marshal(value); err == nil {
			t.Errorf("%T was stored as %s", value, text)
		}
	}
}

func TestCommonValuesNeedNoSecondDecoding(t *testing.T) {
	text := []byte(`[1798851543000000,0.30000000000000004,"12345678901234567890","\ud83d\udc1d \\ud800"]`)
	if hasLongInteger(text) || hasLoneSurrogate(text) {
		t.Errorf("%s takes the slow path", text)
	}
}
