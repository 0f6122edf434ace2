package kraft

import (
	"fmt"
	"reflect"
	"strconv"
)

// schema tells how a value is coded. It is derived from a struct field's type and tags, see Record.
type schema struct {
	name     string
	index    int
	since    int16
	tag      uint32
	fallback int64 // the default of a tagged number
	nullable bool
	// fields and tagged describe a struct, or the elements of a slice of structs. Tagged fields are in the order of their tags.
	fields, tagged []*schema
}

func schemaOf(t reflect.Type) *schema {
	if t.Kind() == reflect.Slice {
		t = t.Elem()
	}
	s := &schema{name: t.Name()}
	if t.Kind() != reflect.Struct {
		return s
	}
	for i := range t.NumField() {
		field := t.Field(i)
		number := func(key string) int64 {
			n, _ := strconv.ParseInt(field.Tag.Get(key), 10, 64) // a missing tag means 0
			return n
		}
		f := schemaOf(field.Type)
		f.name, f.index, f.since, f.tag, f.fallback = field.Name, i, int16(number("since")), uint32(number("tag")), number("default")
		_, f.nullable = field.Tag.Lookup("null")
		if _, tagged := field.Tag.Lookup("tag"); tagged {
			s.tagged = append(s.tagged, f)
		} else {
			s.fields = append(s.fields, f)
		}
	}
	return s
}

// isDefault reports whether a tagged field is left out.
func (s *schema) isDefault(v reflect.Value) bool {
	switch {
	case v.CanInt():
		return v.Int() == s.fallback
	case v.Kind() == reflect.Slice && !s.nullable:
		return v.Len() == 0
	}
	return v.IsZero()
}

// recordType is a row of dataTypes or controlTypes.
type recordType struct {
	*schema
	goType reflect.Type
	// levels[n-1] is the metadata.version from which version n is written.
	levels []int16
}

func describe[R any](levels ...int16) *recordType {
	t := reflect.TypeFor[R]()
	return &recordType{schemaOf(t), t, levels}
}

func (t *recordType) versionAt(metadataVersion int16) (version int16) {
	for _, level := range t.levels {
		if level <= metadataVersion {
			version++
		}
	}
	return version
}

// numberedType is a record type with its place in the tables.
type numberedType struct {
	*recordType
	number  uint32
	control bool
}

var byGoType = func() map[reflect.Type]numberedType {
	all := map[reflect.Type]numberedType{}
	for control, table := range map[bool]map[uint32]*recordType{false: dataTypes, true: controlTypes} {
		for number, t := range table {
			all[reflect.PointerTo(t.goType)] = numberedType{t, number, control}
		}
	}
	return all
}()

// typeOf panics if r is no Record, which no input can cause.
func typeOf(r Record) numberedType {
	t, ok := byGoType[reflect.TypeOf(r)]
	if !ok {
		panic(fmt.Sprintf("kraft: %T is not a record", r))
	}
	return t
}
