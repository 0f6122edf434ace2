package requestgen

import (
	"fmt"
	"iter"
	"reflect"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/server/api"
)

// MostExpensive yields, with a name for each, the largest requests of an API that stay within limit, the value of
// socket.response.max.bytes. There are several for each array. They refer to the topic "t" with the given id, and leave it as it is.
func MostExpensive(a *api.API, topicID [16]byte, limit int) iter.Seq2[string, kmsg.Request] {
	return func(yield func(string, kmsg.Request) bool) {
		for _, f := range Fields(a.Key, reflect.Slice) {
			for _, s := range shapes {
				req := s.mostExpensive(a, f, topicID, limit)
				if req != nil && Spare(req) && !yield(f.Path+", "+s.name, req) {
					return
				}
			}
		}
	}
}

// shape is a way to fill the elements of an array.
type shape struct {
	name string
	// nameBytes is the length of the strings around the array, or 0 to leave them as they are.
	nameBytes int
	distinct  bool
}

var shapes = []shape{{name: "repeated"}, {name: "distinct", distinct: true}, {name: "long", nameBytes: 2000, distinct: true}}

// build returns a request whose array f has n elements.
func (s shape) build(a *api.API, f Field, topicID [16]byte, n int) kmsg.Request {
	req := Plausible(a.Key, a.Max)
	array := f.In(req)
	first := inside(array)
	eachLeaf(reflect.ValueOf(req).Elem(), func(v reflect.Value) {
		if v.Type() == reflect.TypeOf(topicID) && s.nameBytes == 0 {
			v.Set(reflect.ValueOf(topicID))
		}
		if v.Kind() == reflect.String && s.nameBytes > 0 {
			v.SetString(strings.Repeat("\x01", s.nameBytes)) // quoting makes it four times as long
		}
	})
	filled := reflect.MakeSlice(array.Type(), n, n)
	for i := range n {
		element := filled.Index(i)
		element.Set(first)
		if s.distinct {
			makeDistinct(element, i)
		}
	}
	array.Set(filled)
	return req
}

// eachLeaf visits the numbers, strings and ids below v.
func eachLeaf(v reflect.Value, visit func(reflect.Value)) {
	switch kind := v.Kind(); {
	case kind == reflect.Struct && v.Type() != reflect.TypeFor[kmsg.Tags]():
		for i := range v.NumField() {
			eachLeaf(v.Field(i), visit)
		}
	case kind == reflect.Slice:
		for i := range v.Len() {
			eachLeaf(v.Index(i), visit)
		}
	case kind == reflect.Pointer && !v.IsNil():
		eachLeaf(v.Elem(), visit)
	default:
		visit(v)
	}
}

// makeDistinct changes the first name or number of an element, and reports whether it has one.
func makeDistinct(v reflect.Value, i int) bool {
	switch kind := v.Kind(); {
	case kind == reflect.String:
		v.SetString(fmt.Sprint(v.String(), i))
	case v.Type() == reflect.TypeFor[*string]():
		v.Set(reflect.ValueOf(new(fmt.Sprint("t", i))))
	case kind == reflect.Int32 || kind == reflect.Int64:
		v.SetInt(int64(i))
	case kind == reflect.Struct:
		for k := range v.NumField() - 1 { // the last field holds the tags
			if makeDistinct(v.Field(k), i) {
				return true
			}
		}
		return false
	default:
		return false
	}
	return true
}

// mostExpensive returns the request with the most elements that is not refused as a whole, or nil if the version lacks the array.
func (s shape) mostExpensive(a *api.API, f Field, topicID [16]byte, limit int) kmsg.Request {
	cost := func(n int) int {
		c, err := a.Cost(a.Max, s.build(a, f, topicID, n).AppendTo(nil))
		if err != nil {
			panic(fmt.Errorf("%s: %w", f.Path, err))
		}
		return c
	}
	sample := 9000 // enough for the request to be measured
	if s.nameBytes > 0 {
		sample = 2200
	}
	perElement := cost(sample) / sample
	if perElement < 100 {
		return nil
	}
	return s.build(a, f, topicID, min(limit/perElement*95/100, 190_000+int(a.Key)*1_000_000))
}

// Spare keeps a request from changing the topics, and reports false if that is not possible.
func Spare(req kmsg.Request) bool {
	if v := reflect.ValueOf(req).Elem().FieldByName("ValidateOnly"); v.IsValid() {
		v.SetBool(true)
	}
	r, deletes := req.(*kmsg.DeleteTopicsRequest)
	return !deletes || len(r.Topics) > 1
}
