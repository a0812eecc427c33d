//go:build !goexperiment.jsonv2

package strictjson

// The methods that the original implementation of encoding/json calls.
var (
	jsonEncoders = methodList{marshalJSON}
	jsonDecoders = methodList{unmarshalJSON}
	textEncoders = methodList{marshalText}
)

// encodesStringKeys means that a map key of a string type is encoded by its method.
const encodesStringKeys = false
