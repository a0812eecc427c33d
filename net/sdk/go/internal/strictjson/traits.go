package strictjson

import (
	"fmt"
	"reflect"
	"slices"
	"sync"
)

// traits are the facts about a type that are too slow to find for each value.
type traits struct {
	encodesByValue, encodesByPointer bool
	// loss says what a struct loses when it is encoded by its fields.
	loss error
	// mayRound means that a number may end up in a float.
	mayRound bool
	// hasArray means that a list may end up in an array, which drops the elements that do not fit.
	hasArray bool
	// mayOmit means that a value may hold a struct whose embedded fields hide others, or a type that needs an address.
	mayOmit bool
	// What a struct omits if its method encodes it, and if its members do.
	omittedByMethod, omittedByName error
	members                        []reflect.StructField
	// needsAddress means that the type has its own decoder, but only its pointer has the encoder.
	needsAddress bool
	// maySkip means that a value may hold a struct with skippedFields, which a promoted UnmarshalJSON leaves zero.
	maySkip       bool
	skippedFields []reflect.StructField
	// names is the result of collectNames.
	names map[string]int
}

var traitsByType sync.Map

func traitsOf(typ reflect.Type) *traits {
	if known, found := traitsByType.Load(typ); found {
		return known.(*traits)
	}
	found := &traits{
		encodesByValue: encodesItself(typ), encodesByPointer: encodesItself(reflect.PointerTo(typ)),
		mayRound: mayRound(typ, map[reflect.Type]bool{}), mayOmit: mayOmit(typ, map[reflect.Type]bool{}),
		needsAddress: needsAddress(typ), names: map[string]int{}, hasArray: hasArray(typ, map[reflect.Type]bool{}),
		maySkip: maySkip(typ, map[reflect.Type]bool{}), skippedFields: findSkippedFields(typ),
	}
	collectNames(typ, found.names, map[reflect.Type]bool{})
	if typ.Kind() == reflect.Struct {
		found.loss = findLoss(typ)
		found.omittedByMethod = findPromotedEncoder(typ)
		found.members, found.omittedByName = membersOf(typ)
	}
	traitsByType.Store(typ, found)
	return found
}

func needsAddress(typ reflect.Type) bool {
	return decodesItself(typ) && encodesItself(reflect.PointerTo(typ)) && !encodesItself(typ)
}

func findLoss(typ reflect.Type) error {
	isMember := func(field reflect.StructField) bool {
		return field.IsExported() && (!field.Anonymous || field.Type.Kind() != reflect.Struct)
	}
	switch {
	case typ.Size() == 0 || slices.ContainsFunc(reflect.VisibleFields(typ), isMember):
		return nil
	case encodesItself(reflect.PointerTo(typ)):
		return fmt.Errorf("%s would be stored as {}, because only *%[1]s encodes itself; use a pointer to it, or to the struct that holds it", typ)
	case decodesItself(typ):
		return fmt.Errorf("%s would be stored as {}, because it has no exported field; give it a MarshalJSON method", typ)
	}
	return CheckFields(typ)
}

func hasArray(typ reflect.Type, visited map[reflect.Type]bool) bool {
	if visited[typ] || decodesItself(typ) {
		return false
	}
	visited[typ] = true
	switch typ.Kind() {
	case reflect.Pointer, reflect.Map, reflect.Slice:
		return hasArray(typ.Elem(), visited)
	case reflect.Struct:
		return slices.ContainsFunc(reflect.VisibleFields(typ), func(field reflect.StructField) bool {
			return isEncoded(field) && hasArray(field.Type, visited)
		})
	}
	return typ.Kind() == reflect.Array
}

func mayRound(typ reflect.Type, visited map[reflect.Type]bool) bool {
	if visited[typ] {
		return false
	}
	visited[typ] = true
	switch typ.Kind() {
	case reflect.Float32, reflect.Float64, reflect.Interface:
		return true
	case reflect.Pointer, reflect.Map, reflect.Slice, reflect.Array:
		return mayRound(typ.Elem(), visited)
	case reflect.Struct:
		return slices.ContainsFunc(reflect.VisibleFields(typ), func(field reflect.StructField) bool { return mayRound(field.Type, visited) })
	}
	return hasOwnDecoder(typ) // It may convert through a float.
}
