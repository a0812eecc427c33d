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

// renamed is decoded from another member than that of its field.
type renamed struct{ Cents int }

func (r *renamed) MarshalJSON() ([]byte, error) {
	return json.Marshal(map[string]int{"amount": r.Cents})
}

func (r *renamed) UnmarshalJSON(text []byte) error {
	var members map[string]int
	err := json.Unmarshal(text, &members)
	r.Cents = members["amount"]
	return err
}

// compatible has methods that agree with its fields.
type compatible struct{ Cents int }

func (c *compatible) MarshalJSON() ([]byte, error) { return json.Marshal(*c) }

func (c *compatible) UnmarshalJSON(text []byte) error {
	return json.Unmarshal(text, (*struct{ Cents int })(c))
}

func TestAValueThatSkipsItsEncoderIsRejectedOnlyIfItWouldChange(t *testing.T) {
	money := renamed{5}
	for _, value := range []any{&money, []renamed{money}, map[string]*renamed{"a": &money}, compatible{5}, map[string]compatible{"a": {5}}} {
		if _, err := Marshal(value); err != nil {
			t.Errorf("%T: %v", value, err)
		}
	}
	for _, value := range []any{money, &[]any{money}, &map[string]renamed{"a": money}, &map[string]struct{ Held [1]renamed }{"a": {[1]renamed{money}}}} {
		if text, err := Marshal(value); err == nil {
			t.Errorf("%T was stored as %s", value, text)
		}
	}
}

// tier and code are encoded with a prefix, and decode any other text as their zero value.
type (
	tier int
	code string
)

func (t *tier) MarshalText() ([]byte, error) { return []byte{'#', byte('0' + *t)}, nil }
func (c code) MarshalText() ([]byte, error)  { return []byte("#" + c), nil }

func (t *tier) UnmarshalText(text []byte) error {
	if text[0] == '#' {
		*t = tier(text[1] - '0')
	}
	return nil
}

func (c *code) UnmarshalText(text []byte) error {
	if len(text) > 0 && text[0] == '#' {
		*c = code(text[1:])
	}
	return nil
}

func TestAMapKeyThatSkipsItsEncoderIsRejectedOnlyIfItWouldChange(t *testing.T) {
	for _, value := range []any{map[tier]int{0: 1}, map[code]int{"": 1}, map[int]int{2: 1}} {
		if _, err := Marshal(value); err != nil {
			t.Errorf("%T: %v", value, err)
		}
	}
	for _, value := range []any{map[tier]int{2: 1}, &struct{ Held []map[tier]int }{[]map[tier]int{{2: 1}}}} {
		if text, err := Marshal(value); err == nil {
			t.Errorf("%T was stored as %s", value, text)
		}
	}
	text, err := Marshal(map[code]int{"a": 1})
	if encodesStringKeys && string(text) != `{"#a":1}` || !encodesStringKeys && err == nil {
		t.Errorf("a key of a string type: got %s, %v", text, err)
	}
}

func TestAFieldPrefersTheMemberWithExactlyItsName(t *testing.T) {
	type tick struct {
		Price int               `json:"p,omitempty"`
		Bid   int               `json:"b,omitempty"`
		Size  int               `json:"B,omitempty"`
		ID    int               `json:",omitempty"`
		Raw   json.RawMessage   `json:"raw,omitempty"`
		Ticks map[string][]tick `json:"ticks,omitempty"`
	}
	for text, expected := range map[string]string{
		`{"p":1,"P":2}`:                        `{"p":1}`,
		` { "P" : "\"" , "p" : 1 } `:           `{"p":1}`,
		`{"p":1,"\u0050":2}`:                   `{"p":1}`,
		`{"P":2,"b":3,"B":4}`:                  `{"p":2,"b":3,"B":4}`,
		`{"raw":{"p":1,"P":2}}`:                `{"raw":{"p":1,"P":2}}`,
		`{"ticks":{"P":[null,{"p":1,"P":2}]}}`: `{"ticks":{"P":[{},{"p":1}]}}`,
		`{"id":1,"Id":1}`:                      `{"ID":1}`,
		`{"id":1,"Id":2}`:                      "",
	} {
		var target tick
		var kept []byte
		input := []byte(text)
		if Unmarshal(input, &target) == nil {
			kept, _ = Marshal(target)
		}
		if string(kept) != expected || string(input) != text {
			t.Errorf("%s, now %s, was decoded as %s", text, input, kept)
		}
	}
}

func TestCommonValuesNeedNoSecondDecoding(t *testing.T) {
	text := []byte(`[1798851543000000,0.30000000000000004,"12345678901234567890","\ud83d\udc1d \\ud800"]`)
	if hasLongInteger(text) || hasLoneSurrogate(text) {
		t.Errorf("%s takes the slow path", text)
	}
}

func TestValuesThatJSONWouldChangeAreRejected(t *testing.T) {
	type hidden struct{ n int }
	type skipped struct {
		Text   string `json:"-"`
		Bytes  []byte
		Nested struct{}
	}
	marshal := func(value any) error { _, err := Marshal(value); return err }
	for i, c := range []struct {
		err   error
		valid bool
	}{
		{marshal("\ufffd"), true}, {marshal(skipped{Text: "\xff", Bytes: []byte{255}}), true}, {marshal([]any{nil, struct{}{}}), true},
		{marshal(map[string]int{"\xff": 1}), false}, {marshal([]string{"\xff"}), false}, {marshal(json.RawMessage("\"\xff\"")), false},
		{marshal(&hidden{1}), false}, {Unmarshal([]byte("{}"), new(hidden)), false},
		{Unmarshal([]byte("null"), new(int)), false}, {Unmarshal([]byte("null"), new(struct{})), true},
		{Unmarshal([]byte("null"), new(*int)), true}, {Unmarshal([]byte("null"), new([]int)), true}, {Unmarshal([]byte("null"), new(map[string]int)), true},
		{Unmarshal([]byte("10000000000000001"), new(float64)), false}, {Unmarshal([]byte("-9007199254740993"), new(float32)), false},
		{Unmarshal([]byte(`{"a": 9007199254740993}`), new(map[string]float64)), false}, {Unmarshal([]byte("9007199254740993"), new(any)), true},
		{Unmarshal([]byte(`"\uDC00"`), new(string)), false},
	} {
		if (c.err == nil) != c.valid {
			t.Errorf("row %d: got error %v", i, c.err)
		}
	}
	if depth := Depth([]byte(`[{},{"a\"[":[]},[]]`)); depth != 3 {
		t.Errorf("the depth is %d", depth)
	}
}
