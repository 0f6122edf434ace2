package server

import (
	"reflect"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/broker/leadercheck"
)

// eachErrorCode calls visit for every error code other than zero in a response, at any depth. It allocates nothing and takes no
// lock. Produce, Fetch and Metadata are spelled out because they are the hot path; reflection covers all other APIs.
func eachErrorCode(response any, visit func(code int16)) {
	check := func(code int16) {
		if code != 0 {
			visit(code)
		}
	}
	switch r := response.(type) {
	case *kmsg.ProduceResponse:
		for i := range r.Topics {
			for j := range r.Topics[i].Partitions {
				check(r.Topics[i].Partitions[j].ErrorCode)
			}
		}
	case *kmsg.FetchResponse:
		check(r.ErrorCode)
		for i := range r.Topics {
			for j := range r.Topics[i].Partitions {
				check(r.Topics[i].Partitions[j].ErrorCode)
			}
		}
	case *kmsg.MetadataResponse:
		for i := range r.Topics {
			check(r.Topics[i].ErrorCode)
			for j := range r.Topics[i].Partitions {
				check(r.Topics[i].Partitions[j].ErrorCode)
			}
		}
		check(r.ErrorCode)
	default:
		v := reflect.Indirect(reflect.ValueOf(response))
		fields, ok := errorFieldsByType.Load(v.Type())
		if !ok {
			fields, _ = errorFieldsByType.LoadOrStore(v.Type(), findErrorFields(v.Type()))
		}
		walkErrorFields(v, fields.([]errorField), check)
	}
}

// isOrdinaryAnswer reports whether an error code is what a request gets when all is well. A healthy cluster would otherwise count errors.
func isOrdinaryAnswer(request kmsg.Request, code int16) bool {
	switch request.(type) {
	case *kmsg.JoinGroupRequest: // Every new member begins with that.
		return code == kerr.MemberIDRequired.Code
	case *kmsg.ConsumerGroupDescribeRequest, *kmsg.ShareGroupDescribeRequest, *kmsg.StreamsGroupDescribeRequest:
		return code == kerr.GroupIDNotFound.Code // Tools try one kind of group after another.
	}
	return leadercheck.Confirms(request, code)
}

// errorFieldsByType caches findErrorFields.
var errorFieldsByType sync.Map

// errorField is a struct field that is an error code, or that contains the nested ones.
type errorField struct {
	index  int
	nested []errorField
}

// findErrorFields returns the ways to the error codes of a struct, or of the elements of a slice.
func findErrorFields(t reflect.Type) (fields []errorField) {
	if t.Kind() == reflect.Slice {
		t = t.Elem()
	}
	if t.Kind() != reflect.Struct {
		return nil
	}
	for i := range t.NumField() {
		f := t.Field(i)
		nested := findErrorFields(f.Type)
		if nested != nil || f.Type.Kind() == reflect.Int16 && strings.HasSuffix(f.Name, "ErrorCode") {
			fields = append(fields, errorField{i, nested})
		}
	}
	return fields
}

func walkErrorFields(v reflect.Value, fields []errorField, visit func(int16)) {
	for _, f := range fields {
		switch field := v.Field(f.index); field.Kind() {
		case reflect.Int16:
			visit(int16(field.Int()))
		case reflect.Slice:
			for i := range field.Len() {
				walkErrorFields(field.Index(i), f.nested, visit)
			}
		default:
			walkErrorFields(field, f.nested, visit)
		}
	}
}
