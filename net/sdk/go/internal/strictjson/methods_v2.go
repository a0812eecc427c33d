//go:build goexperiment.jsonv2

package strictjson

import (
	"encoding"
	jsonv2 "encoding/json/v2"
	"reflect"
)

// The methods that encoding/json calls if it is based on v2, which is the default from Go 1.27.
var (
	jsonEncoders = methodList{marshalJSONTo, marshalJSON}
	jsonDecoders = methodList{unmarshalJSONFrom, unmarshalJSON}
	textEncoders = methodList{appendText, marshalText}
)

// encodesStringKeys means that a map key of a string type is encoded by its method.
const encodesStringKeys = true

var (
	marshalJSONTo = method{
		reflect.TypeFor[jsonv2.MarshalerTo](),
		func(typ reflect.Type) (reflect.Method, bool) { return typ.MethodByName("MarshalJSONTo") },
	}
	unmarshalJSONFrom = method{
		reflect.TypeFor[jsonv2.UnmarshalerFrom](),
		func(typ reflect.Type) (reflect.Method, bool) { return typ.MethodByName("UnmarshalJSONFrom") },
	}
	appendText = method{
		reflect.TypeFor[encoding.TextAppender](),
		func(typ reflect.Type) (reflect.Method, bool) { return typ.MethodByName("AppendText") },
	}
)
