package strictjson

import (
	"cmp"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
)

// findSkippedFields returns the members of a struct that the decoding method of an embedded field cannot set.
func findSkippedFields(typ reflect.Type) []reflect.StructField {
	decoder, found := jsonDecoders.firstOf(reflect.PointerTo(typ))
	if typ.Kind() != reflect.Struct || !found {
		return nil
	}
	// As in a selector, the shallowest method wins.
	entered := map[reflect.Type]bool{}
	for pending := []reflect.StructField{{Type: typ}}; len(pending) > 0; pending = pending[1:] {
		path, inner := pending[0].Index, indirect(pending[0].Type)
		if decoder.isDeclaredBy(inner) {
			members, _ := membersOf(typ)
			return slices.DeleteFunc(members, func(field reflect.StructField) bool {
				shared := min(len(path), len(field.Index))
				return slices.Equal(field.Index[:shared], path[:shared])
			})
		}
		if inner.Kind() != reflect.Struct || entered[inner] {
			continue
		}
		entered[inner] = true
		for i := range inner.NumField() {
			if field := inner.Field(i); field.Anonymous {
				field.Index = append(slices.Clone(path), i)
				pending = append(pending, field)
			}
		}
	}
	return nil
}

// maySkip reports whether checkSkippedFields can find anything for the type.
func maySkip(typ reflect.Type, visited map[reflect.Type]bool) bool {
	if visited[typ] {
		return false
	}
	visited[typ] = true
	switch typ.Kind() {
	case reflect.Pointer, reflect.Map, reflect.Slice, reflect.Array:
		return maySkip(typ.Elem(), visited)
	case reflect.Struct:
		members, _ := membersOf(typ)
		return len(findSkippedFields(typ)) > 0 ||
			slices.ContainsFunc(members, func(field reflect.StructField) bool { return maySkip(field.Type, visited) })
	}
	return false
}

// checkSkippedFields finds a member of the decoded JSON whose field would stay zero, because the
// struct has the decoding method of an embedded field.
func checkSkippedFields(sent any, typ reflect.Type) (err error) {
	if !traitsOf(typ).maySkip {
		return nil
	}
	// The decoder looks for the method of an unnamed struct only behind a pointer.
	hasMethods := typ.Name() != "" || typ.Kind() == reflect.Pointer
	for typ.Kind() == reflect.Pointer {
		typ = typ.Elem()
	}
	object, _ := sent.(map[string]any)
	memberFor := func(field reflect.StructField) any {
		name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		return object[Spelling(object, cmp.Or(name, field.Name))]
	}
	if hasMethods && jsonDecoders.anyOf(reflect.PointerTo(typ)) {
		for _, field := range traitsOf(typ).skippedFields {
			if member := memberFor(field); member != nil && !isZeroOf(member, field.Type) {
				return fmt.Errorf("%s would be decoded without %s, because it has the decoding method of an embedded field; give that field a name, or give %[1]s its own method", typ, field.Name)
			}
		}
		return nil
	}
	switch typ.Kind() {
	case reflect.Struct:
		for _, field := range traitsOf(typ).members {
			if member := memberFor(field); member != nil {
				err = cmp.Or(err, checkSkippedFields(member, field.Type))
			}
		}
	case reflect.Map:
		for _, member := range object {
			err = cmp.Or(err, checkSkippedFields(member, typ.Elem()))
		}
	case reflect.Slice, reflect.Array:
		elements, _ := sent.([]any)
		for _, element := range elements {
			err = cmp.Or(err, checkSkippedFields(element, typ.Elem()))
		}
	}
	return err
}

// isZeroOf reports whether a member decodes to the zero value of a type, so that skipping it loses nothing.
func isZeroOf(member any, typ reflect.Type) bool {
	text, err := json.Marshal(member)
	decoded := reflect.New(typ)
	return err == nil && json.Unmarshal(text, decoded.Interface()) == nil && decoded.Elem().IsZero()
}
