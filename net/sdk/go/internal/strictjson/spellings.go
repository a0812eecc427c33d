package strictjson

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

func memberName(field reflect.StructField) string {
	name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
	return cmp.Or(name, field.Name)
}

func appendFolded(buffer, name []byte) []byte {
	for _, letter := range string(name) {
		buffer = utf8.AppendRune(buffer, unicode.ToLower(unicode.ToUpper(letter)))
	}
	return buffer
}

// collectNames numbers the case-folded names of the fields that the decoder may fill, at any depth.
func collectNames(typ reflect.Type, names map[string]int, visited map[reflect.Type]bool) {
	if visited[typ] || decodesItself(typ) {
		return
	}
	visited[typ] = true
	switch typ.Kind() {
	case reflect.Pointer, reflect.Map, reflect.Slice, reflect.Array:
		collectNames(typ.Elem(), names, visited)
	case reflect.Struct:
		members, _ := membersOf(typ)
		for _, field := range members {
			name := string(appendFolded(nil, []byte(memberName(field))))
			if _, known := names[name]; !known {
				names[name] = len(names)
			}
			collectNames(field.Type, names, visited)
		}
	}
}

// hasTwoSpellings reports whether the text has one of the names in two cases, in any of its objects.
func hasTwoSpellings(text []byte, names map[string]int) bool {
	if len(names) == 0 {
		return false
	}
	spellings, folded := make([][]byte, len(names)), make([]byte, 0, 64)
	for {
		start := bytes.IndexByte(text, '"')
		if start < 0 {
			return false
		}
		end, escaped := start+1, false
		for ; end < len(text) && text[end] != '"'; end++ {
			if text[end] == '\\' {
				end, escaped = end+1, true
			}
		}
		if end+1 >= len(text) {
			return false
		}
		quoted, name := text[start:end+1], text[start+1:end]
		if text = text[end+1:]; text[0] != ':' && text[0] > ' ' {
			continue
		}
		if escaped {
			var unescaped string
			if json.Unmarshal(quoted, &unescaped) == nil {
				name = []byte(unescaped)
			}
		}
		folded = appendFolded(folded[:0], name)
		if i, declared := names[string(folded)]; declared {
			if spellings[i] != nil && !bytes.Equal(spellings[i], name) {
				return true
			}
			spellings[i] = name
		}
	}
}

// A part is an element of an array or a member of an object. Its slices refer to the enclosing text.
type part struct {
	name           string
	rawName, value []byte
}

// partsOf splits valid JSON. It returns nothing for a scalar.
func partsOf(text []byte) (parts []part) {
	decoder := json.NewDecoder(bytes.NewReader(text))
	opening, _ := decoder.Token()
	for decoder.More() {
		var next part
		if opening == json.Delim('{') {
			start := decoder.InputOffset()
			token, _ := decoder.Token()
			next.name, _ = token.(string)
			_, next.rawName, _ = bytes.Cut(text[start:decoder.InputOffset()-1], []byte(`"`))
		}
		var value json.RawMessage
		if decoder.Decode(&value) != nil {
			break
		}
		end := int(decoder.InputOffset())
		next.value = text[end-len(value) : end]
		parts = append(parts, next)
	}
	return parts
}

// hideOtherSpellings renames, in place, each member that encoding/json would decode into a field
// although another member has exactly the field's name. The text must be valid JSON.
func hideOtherSpellings(text []byte, typ reflect.Type) (err error) {
	if len(traitsOf(typ).names) == 0 {
		return nil
	}
	if typ.Kind() == reflect.Pointer {
		return hideOtherSpellings(text, typ.Elem())
	}
	parts := partsOf(text)
	if typ.Kind() != reflect.Struct {
		for _, element := range parts {
			err = cmp.Or(err, hideOtherSpellings(element.value, typ.Elem()))
		}
		return err
	}
	fields, matched := traitsOf(typ).members, map[int]part{}
	for _, member := range parts {
		i := slices.IndexFunc(fields, func(field reflect.StructField) bool { return memberName(field) == member.name })
		if i < 0 {
			i = slices.IndexFunc(fields, func(field reflect.StructField) bool { return strings.EqualFold(memberName(field), member.name) })
			if i < 0 {
				continue
			}
			if slices.ContainsFunc(parts, func(other part) bool { return other.name == memberName(fields[i]) }) {
				// No field's name has a comma, which separates the options of a tag.
				copy(member.rawName, bytes.Repeat([]byte(","), len(member.rawName)))
				continue
			}
			if other, found := matched[i]; found && other.name != member.name && !Equal(other.value, member.value) {
				return fmt.Errorf("the members %q and %q decode into the same field of %s; give it a json tag with one of these names", other.name, member.name, typ)
			}
			matched[i] = part{name: member.name, value: bytes.Clone(member.value)}
		}
		err = cmp.Or(err, hideOtherSpellings(member.value, fields[i].Type))
	}
	return err
}
