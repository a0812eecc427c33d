package strictjson

import (
	"encoding/json"
	"math/big"
	"sync"
	"testing"
	"time"
)

type stamped struct {
	time.Time
	Cents int64
}

type nullableTime struct {
	time.Time
	Valid bool
}

func (n nullableTime) MarshalJSON() ([]byte, error) { return n.Time.MarshalJSON() }

type pointerTime nullableTime

func (p *pointerTime) MarshalJSON() ([]byte, error) { return json.Marshal([]any{p.Time, p.Valid}) }

type envelope[T any] struct {
	time.Time
	Body T
}

type ownEnvelope[T any] envelope[T]

func (e ownEnvelope[T]) MarshalJSON() ([]byte, error) { return e.Time.MarshalJSON() }

type pointerEnvelope[T any] envelope[T]

func (e *pointerEnvelope[T]) MarshalJSON() ([]byte, error) { return json.Marshal(e.Body) }

type customer struct{ ID, Name string }

type order struct{ ID, Item string }

type left struct{ Parent *node }

type right struct{ Parent *node }

type node struct {
	left
	right
}

type chain struct {
	*chain
	Next *chain
}

func TestEmbeddedFieldsThatHideOthersAreRejectedWhereverTheyAre(t *testing.T) {
	type placed struct {
		customer
		*order
	}
	type amount struct {
		*big.Int
		Currency string
	}
	type shadowing struct {
		customer
		order
		ID string
	}
	type buyer struct{ customer }
	type seller struct{ customer }
	type sale struct {
		buyer
		seller
	}
	type approval struct {
		Stamp stamped `json:",omitzero"`
	}
	cyclic := &node{}
	cyclic.left.Parent = cyclic
	type day struct {
		sync.Mutex
		time.Time
	}
	for _, each := range []struct {
		value any
		valid bool
	}{
		{stamped{}, false},
		{struct{ stamped }{}, false},
		{struct{ *stamped }{&stamped{}}, false},
		{struct{ nullableTime }{}, true},
		{approval{stamped{time.Now(), 1}}, false},
		{approval{stamped{Cents: 1}}, false},
		{approval{}, true},
		{&stamped{}, false},
		{amount{big.NewInt(1), "EUR"}, false},
		{envelope[int]{}, false},
		{&envelope[*order]{}, false},
		{struct {
			ownEnvelope[int]
			Cents int64
		}{}, false},
		{ownEnvelope[int]{}, true},
		{&ownEnvelope[*order]{}, true},
		{&pointerEnvelope[string]{}, true},
		{placed{}, false},
		{&placed{}, false},
		{sale{}, false},
		{cyclic, false},
		{nullableTime{}, true},
		{&nullableTime{}, true},
		{&pointerTime{}, true},
		{shadowing{}, true},
		{&day{}, true},
		{chain{Next: &chain{}}, true},
		{time.Time{}, true},
	} {
		type holder struct{ Value any }
		for _, value := range []any{each.value, []any{each.value}, map[string]holder{"a": {each.value}}, struct{ *holder }{&holder{each.value}}} {
			if _, err := Marshal(value); (err == nil) != each.valid {
				t.Errorf("%T in %T: got error %v", each.value, value, err)
			}
		}
	}
}
