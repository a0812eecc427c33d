package strictjson

import (
	"bytes"
	"cmp"
	"encoding"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
)

// reportsZero reports whether an IsZero method makes the encoder skip an omitzero field.
// The encoder has not entered such a field, which can therefore have a cycle.
func reportsZero(value reflect.Value) bool {
	type zeroer interface{ IsZero() bool }
	if !value.CanInterface() {
		return false
	}
	if value.Type().Implements(reflect.TypeFor[zeroer]()) {
		held := reflect.ValueOf(value.Interface())
		return !held.IsValid() || held.Kind() == reflect.Pointer && held.IsNil() || value.Interface().(zeroer).IsZero()
	}
	if !implements[zeroer](value.Type()) {
		return false
	}
	pointer := reflect.New(value.Type())
	pointer.Elem().Set(value)
	return pointer.Interface().(zeroer).IsZero()
}

// checkAny is checkEmbedding without reflection for the usual dynamic values.
func checkAny(value any) (err error) {
	switch value := value.(type) {
	case nil, string, bool, int, int64, float64, json.Number:
	case map[string]any:
		for _, member := range value {
			err = cmp.Or(err, checkAny(member))
		}
	case []any:
		for _, element := range value {
			err = cmp.Or(err, checkAny(element))
		}
	default:
		err = checkEmbedding(reflect.ValueOf(value))
	}
	return err
}

// checkEmbedding finds a struct within value whose embedded fields make the encoder omit others,
// or a value that changes because the encoder cannot call its method.
// The value must have been encoded, so that it has no cycle.
func checkEmbedding(value reflect.Value) (err error) {
	if !value.IsValid() {
		return nil
	}
	typ := traitsOf(value.Type())
	if !typ.mayOmit {
		return nil
	}
	if kind := value.Kind(); kind == reflect.Pointer && typ.encodesByValue {
		return traitsOf(value.Type().Elem()).omittedByMethod
	} else if kind != reflect.Interface && (typ.encodesByValue || typ.encodesByPointer && value.CanAddr()) {
		return typ.omittedByMethod
	}
	if typ.needsAddress && typ.loss == nil && value.CanInterface() && !survivesWithoutEncoder(value) {
		return fmt.Errorf("%s would come back changed, because only *%[1]s encodes itself; use a pointer to it, or give the method a value receiver", value.Type())
	}
	switch value.Kind() {
	case reflect.Pointer:
		return checkEmbedding(value.Elem())
	case reflect.Interface:
		if value.CanInterface() {
			return checkAny(value.Interface())
		}
		return checkEmbedding(value.Elem())
	case reflect.Map, reflect.Slice, reflect.Array:
		checksKeys := value.Kind() == reflect.Map && value.CanInterface() && skipsKeyEncoder(value.Type().Key())
		for key, element := range value.Seq2() {
			if checksKeys && !survivesAsKey(key) {
				return fmt.Errorf("a map key of type %s would come back changed, because its MarshalText is not called; use string keys, or an integer type whose method has a value receiver", key.Type())
			}
			err = cmp.Or(err, checkEmbedding(element))
		}
	case reflect.Struct:
		if typ.omittedByName != nil {
			return typ.omittedByName
		}
		for _, field := range typ.members {
			member, nilPointer := value.FieldByIndexErr(field.Index)
			if nilPointer != nil {
				continue
			}
			if !strings.Contains(field.Tag.Get("json"), ",omitzero") || !reportsZero(member) {
				err = cmp.Or(err, checkEmbedding(member))
			} else if !member.IsZero() {
				// IsZero may be promoted too, and then ignores the same fields as the encoding method.
				err = cmp.Or(err, traitsOf(indirect(field.Type)).omittedByMethod)
			}
		}
	}
	return err
}

// survivesWithoutEncoder reports whether the type's decoder restores a value that its method has not encoded.
func survivesWithoutEncoder(value reflect.Value) bool {
	sent, received := reflect.New(value.Type()), reflect.New(value.Type())
	sent.Elem().Set(value)
	if text, err := json.Marshal(value.Interface()); err != nil || json.Unmarshal(text, received.Interface()) != nil {
		return false
	}
	if reflect.DeepEqual(sent.Interface(), received.Interface()) {
		return true
	}
	before, sentErr := json.Marshal(sent.Interface())
	after, receivedErr := json.Marshal(received.Interface())
	return sentErr == nil && receivedErr == nil && Equal(before, after)
}

// skipsKeyEncoder reports whether encoding/json decodes a map key with UnmarshalText, but does not
// encode it with MarshalText. It ignores that method on a pointer receiver, and in v1 on a string type.
func skipsKeyEncoder(key reflect.Type) bool {
	return implements[encoding.TextUnmarshaler](key) && textEncoders.anyOf(reflect.PointerTo(key)) &&
		(key.Kind() == reflect.String && !encodesStringKeys || !textEncoders.anyOf(key))
}

// survivesAsKey reports whether the decoder restores a key for which skipsKeyEncoder holds.
func survivesAsKey(key reflect.Value) bool {
	typ := reflect.MapOf(key.Type(), reflect.TypeFor[bool]())
	sent, received := reflect.MakeMap(typ), reflect.New(typ)
	sent.SetMapIndex(key, reflect.ValueOf(true))
	if text, err := json.Marshal(sent.Interface()); err != nil || json.Unmarshal(text, received.Interface()) != nil {
		return false
	}
	textOf := func(key reflect.Value) ([]byte, error) {
		pointer := reflect.New(key.Type())
		pointer.Elem().Set(key)
		return json.Marshal(pointer.Interface())
	}
	restored := received.Elem().MapKeys()[0]
	if restored.Equal(key) {
		return true
	}
	before, sentErr := textOf(key)
	after, receivedErr := textOf(restored)
	return sentErr == nil && receivedErr == nil && bytes.Equal(before, after)
}

// mayOmit reports whether checkEmbedding can find anything in a value of the type.
func mayOmit(typ reflect.Type, visited map[reflect.Type]bool) bool {
	if visited[typ] {
		return false
	}
	visited[typ] = true
	if needsAddress(typ) || typ.Kind() == reflect.Map && skipsKeyEncoder(typ.Key()) {
		return true
	}
	switch typ.Kind() {
	case reflect.Pointer, reflect.Map, reflect.Slice, reflect.Array:
		return mayOmit(typ.Elem(), visited)
	case reflect.Struct:
		members, conflict := membersOf(typ)
		return conflict != nil || findPromotedEncoder(typ) != nil ||
			slices.ContainsFunc(members, func(field reflect.StructField) bool { return mayOmit(field.Type, visited) })
	}
	return typ.Kind() == reflect.Interface
}

func isEncoded(field reflect.StructField) bool {
	return (field.IsExported() || field.Anonymous) && field.Tag.Get("json") != "-"
}

// membersOf returns the fields that become members of a struct's JSON object. It fails if two of
// them have the same name and depth. A field that hides a deeper one does so on purpose.
func membersOf(typ reflect.Type) (members []reflect.StructField, err error) {
	depths, entered := map[string]int{}, map[reflect.Type]int{typ: 0}
	for pending := fieldsOf(typ, nil); len(pending) > 0; pending = pending[1:] {
		field := pending[0]
		name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		inner := indirect(field.Type)
		if field.Anonymous && name == "" && inner.Kind() == reflect.Struct {
			if depth, known := entered[inner]; !known || depth == len(field.Index) {
				entered[inner] = len(field.Index)
				pending = append(pending, fieldsOf(inner, field.Index)...)
			}
			continue
		}
		if !field.IsExported() && inner.Kind() != reflect.Struct {
			continue
		}
		name = cmp.Or(name, field.Name)
		if depth, taken := depths[name]; !taken {
			depths[name] = len(field.Index)
			members = append(members, field)
		} else if depth == len(field.Index) {
			err = fmt.Errorf("%s has two fields named %q, so JSON would lose data; rename one, or name the embedded structs", typ, name)
		}
	}
	return members, err
}

func indirect(typ reflect.Type) reflect.Type {
	if typ.Kind() == reflect.Pointer {
		return typ.Elem()
	}
	return typ
}

func fieldsOf(typ reflect.Type, path []int) (fields []reflect.StructField) {
	for i := range typ.NumField() {
		if field := typ.Field(i); isEncoded(field) {
			field.Index = append(path[:len(path):len(path)], i)
			fields = append(fields, field)
		}
	}
	return fields
}

// findPromotedEncoder rejects a struct that has the encoding method of an embedded field, which
// knows nothing of the struct's other fields.
func findPromotedEncoder(typ reflect.Type, outer ...reflect.Type) error {
	var encoder, other string
	var embedded reflect.Type
	for _, field := range fieldsOf(typ, nil) {
		if field.Anonymous && encoder == "" && (encodesItself(field.Type) || encodesItself(reflect.PointerTo(field.Type))) {
			encoder, embedded = field.Name, indirect(field.Type)
		} else if field.Type.Size() > 0 && (field.IsExported() && !field.Anonymous || CheckFields(field.Type) == nil) {
			other = field.Name
		}
	}
	if encoder == "" || declaresEncoder(typ) || slices.Contains(outer, typ) {
		return nil
	}
	if other == "" {
		if embedded.Kind() != reflect.Struct {
			return nil
		}
		return findPromotedEncoder(embedded, append(outer, typ)...)
	}
	return fmt.Errorf("%s would be stored without %s, because it has the encoding method of its embedded %s; give that field a name", typ, other, encoder)
}

// declaresEncoder reports whether the method that encodes the type, if it has one, is its own.
func declaresEncoder(typ reflect.Type) bool {
	encoder, found := encoders.firstOf(reflect.PointerTo(typ))
	return !found || encoder.isDeclaredBy(typ)
}
