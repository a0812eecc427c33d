// Package strictjson wraps encoding/json, and returns an error where that package would change a
// value silently.
package strictjson

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"
)

var errNotUTF8 = errors.New("a string is not valid UTF-8; use []byte for binary data")

// Marshal is like [json.Marshal], but does not escape HTML. It rejects invalid UTF-8, a struct
// whose fields are all unexported, embedded fields that would hide others, and a value that would
// come back changed because only its pointer has the encoding method.
func Marshal(value any) (json.RawMessage, error) {
	var buffer bytes.Buffer
	encoder := json.NewEncoder(&buffer)
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(value); err != nil {
		return nil, err
	}
	text := bytes.TrimSuffix(buffer.Bytes(), []byte("\n"))
	if !utf8.Valid(text) {
		return nil, errNotUTF8
	}
	if err := checkAny(value); err != nil {
		return nil, err
	}
	// The encoder writes U+FFFD for invalid bytes and {} for such a struct, so only those need the slow check.
	if bytes.Contains(text, []byte(`\ufffd`)) || bytes.Contains(text, []byte("\ufffd")) || bytes.Contains(text, []byte("{}")) {
		return text, checkValue(reflect.ValueOf(value), false, map[reference]bool{})
	}
	return text, nil
}

// CheckStrings returns an error if JSON cannot represent one of the strings.
func CheckStrings(texts ...string) error {
	for _, text := range texts {
		if !utf8.ValidString(text) {
			return fmt.Errorf("%.80q is not valid UTF-8", text)
		}
	}
	return nil
}

// A reference identifies a pointer, map or slice. A type with its own encoding can hide a cycle.
type reference struct {
	typ     reflect.Type
	address uintptr
	length  int
}

func implements[I any](typ reflect.Type) bool {
	return reflect.PointerTo(typ).Implements(reflect.TypeFor[I]())
}

// CheckFields rejects a struct that holds data, none of which encoding/json can reach.
func CheckFields(typ reflect.Type) error {
	if typ.Kind() == reflect.Pointer {
		return CheckFields(typ.Elem())
	}
	if typ.Kind() != reflect.Struct || typ.Size() == 0 || typ.Field(0).IsExported() ||
		slices.ContainsFunc(reflect.VisibleFields(typ), reflect.StructField.IsExported) ||
		decodesItself(typ) {
		return nil
	}
	return fmt.Errorf("%s has no exported field, so JSON would lose its data; capitalize the names of its fields", typ)
}

// checkValue finds what the encoder has lost. With custom, the value is not encoded by its own fields.
func checkValue(value reflect.Value, custom bool, visited map[reference]bool) (err error) {
	kind := value.Kind()
	if kind == reflect.Invalid {
		return nil
	}
	// The encoder calls a method with a pointer receiver only on an addressable value.
	typ := traitsOf(value.Type())
	custom = custom || typ.encodesByValue || typ.encodesByPointer && value.CanAddr()
	if kind == reflect.Pointer || kind == reflect.Map || kind == reflect.Slice {
		ref := reference{typ: value.Type(), address: value.Pointer()}
		if kind == reflect.Slice {
			ref.length = value.Len()
		}
		if visited[ref] {
			return nil
		}
		visited[ref] = true
	}
	switch kind {
	case reflect.String:
		if !utf8.ValidString(value.String()) {
			return errNotUTF8
		}
	case reflect.Pointer, reflect.Interface:
		return checkValue(value.Elem(), custom, visited)
	case reflect.Map, reflect.Slice, reflect.Array:
		if kind != reflect.Map && value.Type().Elem().Kind() == reflect.Uint8 {
			return nil
		}
		for key, element := range value.Seq2() {
			err = cmp.Or(err, checkValue(key, custom, visited), checkValue(element, custom, visited))
		}
	case reflect.Struct:
		if !custom {
			err = typ.loss
		}
		for i := range value.NumField() {
			if field := value.Type().Field(i); isEncoded(field) {
				err = cmp.Or(err, checkValue(value.Field(i), custom || field.Anonymous && CheckFields(field.Type) != nil, visited))
			}
		}
	}
	return err
}

// Unmarshal is like [json.Unmarshal], but stores numbers in an interface as [json.Number]. It
// rejects null for a target that cannot be nil, an integer or long fraction that a float would round,
// elements beyond the length of an array, and an unpaired surrogate that a string would lose.
// It rejects a member that the UnmarshalJSON of an embedded field would keep from its own field.
// A field gets the member with exactly its name, if there is one, and not one of another case.
func Unmarshal(text []byte, target any) error {
	if typ := reflect.TypeOf(target); typ != nil && hasTwoSpellings(text, traitsOf(typ).names) && json.Valid(text) {
		text = bytes.Clone(text)
		if err := hideOtherSpellings(text, typ); err != nil {
			return err
		}
	}
	if err := decode(text, target); err != nil {
		return err
	}
	if typ := reflect.TypeOf(target); traitsOf(typ).maySkip {
		var sent any
		if err := decode(text, &sent); err != nil {
			return err
		}
		if err := checkSkippedFields(sent, typ); err != nil {
			return err
		}
	}
	if hasOwnDecoder(reflect.TypeOf(target).Elem()) {
		return nil
	}
	if err := CheckFields(reflect.TypeOf(target)); err != nil {
		return err
	}
	if string(text) == "null" {
		switch typ := reflect.TypeOf(target).Elem(); typ.Kind() {
		case reflect.Pointer, reflect.Interface, reflect.Map, reflect.Slice:
		default:
			if typ.Size() > 0 {
				return fmt.Errorf("cannot unmarshal null into Go value of type %s", typ)
			}
		}
	}
	typ := traitsOf(reflect.TypeOf(target))
	if !typ.hasArray && !(typ.mayRound && (hasLongInteger(text) || hasLongFraction(text))) && !hasLoneSurrogate(text) {
		return nil
	}
	var sent, kept any
	encoded, err := json.Marshal(target)
	if err != nil || decode(text, &sent) != nil || decode(encoded, &kept) != nil {
		return nil // A type that only decodes offers nothing to compare.
	}
	if countReplacements(encoded) > countReplacements(text) {
		return errors.New("a string has an unpaired surrogate, which UTF-8 cannot represent; declare it as json.RawMessage")
	}
	return findChange("$", sent, kept, typ.hasArray)
}

func countReplacements(text []byte) int {
	return bytes.Count(text, []byte("\ufffd")) + bytes.Count(bytes.ToLower(text), []byte(`\ufffd`))
}

func decode(text []byte, target any) error {
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	return decoder.Decode(target)
}

// exactDigits is the number of decimal digits that a float64 always holds.
const exactDigits = 15

// hasLongInteger reports whether a number may start with digits that a float64 would round. Times in
// microseconds, fractions and most digits in strings do not count.
func hasLongInteger(text []byte) bool {
	start := 0
	for i, c := range text {
		if c < '0' || c > '9' {
			start = i + 1
		} else if digits := i + 1 - start; digits == exactDigits+2 || digits == exactDigits+1 && text[start] == '9' {
			if startsValue(text, start) {
				return true
			}
		}
	}
	return false
}

// escapes matches an escaped backslash, a surrogate pair, or the start of another surrogate.
var escapes = regexp.MustCompile(`\\(?:\\|u[dD][89abAB]..\\u[dD][c-fC-F]..|u[dD][89a-fA-F])`)

func hasLoneSurrogate(text []byte) bool {
	return (bytes.Contains(text, []byte(`\ud`)) || bytes.Contains(text, []byte(`\uD`))) &&
		slices.ContainsFunc(escapes.FindAll(text, -1), func(escape []byte) bool { return len(escape) == len(`\ud8`) })
}

// findChange compares the received JSON with that of the decoded value. Without hasArray, only a
// type's own decoder can have shortened a list.
func findChange(path string, sent, kept any, hasArray bool) error {
	switch sent := sent.(type) {
	case json.Number:
		kept, isNumber := kept.(json.Number)
		if isNumber && sent != kept && len(sent) > exactDigits && !strings.ContainsAny(string(sent), ".eE") {
			return fmt.Errorf("the integer %s at %s would become %s; declare it as int64 or json.Number", sent, path, kept)
		}
		if isNumber && isRounded(string(sent), string(kept)) {
			return fmt.Errorf("the number %s at %s would become %s; declare it as json.Number, or send it as a string", sent, path, kept)
		}
	case []any:
		kept, isList := kept.([]any)
		if hasArray && isList && len(kept) < len(sent) {
			return fmt.Errorf("the list at %s has %d elements, but only %d fit; declare it as a slice", path, len(sent), len(kept))
		}
		for i := range min(len(sent), len(kept)) {
			if err := findChange(fmt.Sprintf("%s[%d]", path, i), sent[i], kept[i], hasArray); err != nil {
				return err
			}
		}
	case map[string]any:
		kept, _ := kept.(map[string]any)
		for name, value := range kept {
			name = Spelling(sent, name)
			if err := findChange(path+"."+name, sent[name], value, hasArray); err != nil {
				return err
			}
		}
	}
	return nil
}

// Spelling returns the member of object that decodes into a field with the given name, which
// encoding/json matches regardless of case. Without such a member, it returns name.
func Spelling[V any](object map[string]V, name string) string {
	if _, exact := object[name]; !exact {
		for member := range object {
			if strings.EqualFold(member, name) {
				return member
			}
		}
	}
	return name
}

// Depth returns how deeply the arrays and objects of valid JSON are nested.
func Depth(text []byte) (deepest int) {
	depth, inString := 0, false
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case c == '\\':
			i++
		case c == '"':
			inString = !inString
		case inString:
		case c == '[' || c == '{':
			depth++
			deepest = max(deepest, depth)
		case c == ']' || c == '}':
			depth--
		}
	}
	return deepest
}
