package strictjson

import (
	"encoding/json"
	"strings"
	"testing"
)

type origin struct{ Source string }

func (o *origin) UnmarshalJSON(text []byte) error {
	type plain origin
	return json.Unmarshal(text, (*plain)(o))
}

type payment struct {
	origin
	Cents int64 `json:"cents"`
}

type ownPayment payment

func (p *ownPayment) UnmarshalJSON([]byte) error { return nil }

func TestAMemberThatAnEmbeddedDecoderWouldSkipIsRejected(t *testing.T) {
	type wrapped struct{ payment }
	type onlyOrigin struct{ origin }
	const paid = `{"Source":"web","cents":500}`
	for _, each := range []struct {
		text   string
		target any
		valid  bool
	}{
		{paid, &payment{}, false},
		{paid, &wrapped{}, false},
		{`{"Cents":500}`, &payment{}, false},
		{`[{"a":` + paid + `}]`, &[]map[string]*payment{}, false},
		{`{"Last":` + paid + `}`, &struct{ Last payment }{}, false},
		{`{"Last":` + paid + `}`, &struct{ Last struct{ payment } }{}, true},
		{`{"Source":"web"}`, &payment{}, true},
		{`{"Source":"web","cents":0}`, &payment{}, true},
		{paid, &ownPayment{}, true},
		{paid, &onlyOrigin{}, true},
		{`"2027-01-01T00:00:00Z"`, &nullableTime{}, true},
	} {
		err := Unmarshal([]byte(each.text), each.target)
		if (err == nil) != each.valid || err != nil && !strings.Contains(err.Error(), "without Cents") {
			t.Errorf("%s into %T: got error %v", each.text, each.target, err)
		}
	}
}
