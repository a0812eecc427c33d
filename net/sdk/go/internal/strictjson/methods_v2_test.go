//go:build goexperiment.jsonv2

package strictjson

import (
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"fmt"
	"net/netip"
	"strings"
	"testing"
)

// streamed has only the methods of v2, on its pointer.
type streamed struct{ Cents int }

func (s *streamed) MarshalJSONTo(encoder *jsontext.Encoder) error {
	return jsonv2.MarshalEncode(encoder, map[string]int{"amount": s.Cents})
}

func (s *streamed) UnmarshalJSONFrom(decoder *jsontext.Decoder) error {
	var members map[string]int
	err := jsonv2.UnmarshalDecode(decoder, &members)
	s.Cents = members["amount"]
	return err
}

// opaque has no exported field.
type opaque struct{ cents int }

func (o opaque) MarshalJSONTo(encoder *jsontext.Encoder) error {
	return jsonv2.MarshalEncode(encoder, map[string]any{"amount": o.cents, "tags": struct{}{}})
}

func (o *opaque) UnmarshalJSONFrom(decoder *jsontext.Decoder) error {
	var value streamed
	err := value.UnmarshalJSONFrom(decoder)
	o.cents = value.Cents
	return err
}

// outranked declares methods to which v2 prefers those of the embedded field.
type outranked struct {
	streamed
	Currency string
}

func (o outranked) MarshalJSON() ([]byte, error)     { return json.Marshal(o.Currency) }
func (o *outranked) UnmarshalJSON(text []byte) error { return json.Unmarshal(text, &o.Currency) }

// ownStream declares the methods that v2 prefers.
type ownStream outranked

func (o *ownStream) MarshalJSONTo(encoder *jsontext.Encoder) error {
	return jsonv2.MarshalEncode(encoder, o.Currency)
}

func (o *ownStream) UnmarshalJSONFrom(decoder *jsontext.Decoder) error { return decoder.SkipValue() }

// endpoint gets the AppendText of its address, which v2 prefers to its own MarshalText.
type endpoint struct {
	netip.Addr
	Port int
}

func (e endpoint) MarshalText() ([]byte, error) { return fmt.Append(nil, e.Addr, e.Port), nil }

// appended is like tier, with AppendText instead of MarshalText.
type appended tier

func (a *appended) AppendText(text []byte) ([]byte, error) { return fmt.Appendf(text, "#%d", *a), nil }
func (a *appended) UnmarshalText(text []byte) error        { return (*tier)(a).UnmarshalText(text) }

func TestTheEncodersOfV2AreCheckedLikeMarshalJSON(t *testing.T) {
	type priced struct {
		streamed
		Currency string
	}
	money := streamed{5}
	for _, each := range []struct {
		value any
		want  string // a part of the text or the error
	}{
		{&money, `{"amount":5}`},
		{[]streamed{money}, `[{"amount":5}]`},
		{opaque{5}, `{"amount":5,"tags":{}}`},
		{&ownStream{money, "EUR"}, `"EUR"`},
		{[]appended{2}, `["#2"]`},
		{money, "would come back changed"},
		{&map[string]streamed{"a": money}, "would come back changed"},
		{appended(2), "would come back changed"},
		{map[appended]int{2: 1}, "would come back changed"},
		{&priced{money, "EUR"}, "without Currency"},
		{&outranked{money, "EUR"}, "without Currency"},
		{endpoint{Port: 80}, "without Port"},
	} {
		if text, err := Marshal(each.value); !strings.Contains(fmt.Sprintf("%s %v", text, err), each.want) {
			t.Errorf("%T: got %s, %v", each.value, text, err)
		}
	}
}

func TestTheDecodersOfV2AreCheckedLikeUnmarshalJSON(t *testing.T) {
	type priced struct {
		streamed
		Fee int
	}
	for _, each := range []struct {
		text   string
		target any
		want   string
	}{
		{`{"amount":5}`, &opaque{}, "&{5} <nil>"},
		{`null`, &streamed{}, "&{0} <nil>"},
		{`{"amount":5,"cents":1,"CENTS":2}`, &streamed{}, "&{5} <nil>"},
		{`{"Currency":"EUR"}`, &ownStream{}, "<nil>"},
		{`{"amount":5,"Fee":1}`, &priced{}, "without Fee"},
		{`null`, new(json.Number), "cannot unmarshal null"},
	} {
		if err := Unmarshal([]byte(each.text), each.target); !strings.Contains(fmt.Sprint(each.target, err), each.want) {
			t.Errorf("%s into %T: got %v, %v", each.text, each.target, each.target, err)
		}
	}
}
