package node

import (
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/server/api"
)

var (
	responseLimit = flag.Int("response-limit", 4<<20, "socket.response.max.bytes for the most expensive requests")
	framesDir     = flag.String("frames", "", "write the most expensive requests to this directory instead of sending them")
)

// shape is a way to fill the elements of an array.
type shape struct {
	name string
	// nameBytes is the length of the strings around the array, or 0 to leave them as they are.
	nameBytes int
	distinct  bool
}

var shapes = []shape{{name: "repeated"}, {name: "distinct", distinct: true}, {name: "long", nameBytes: 2000, distinct: true}}

// build returns a request whose array f has n elements.
func (s shape) build(a *api.API, f field, topicID [16]byte, n int) kmsg.Request {
	req := plausibleRequest(a.Key, a.Max)
	array := f.in(req)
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
func (s shape) mostExpensive(t *testing.T, a *api.API, f field, topicID [16]byte) kmsg.Request {
	cost := func(n int) int {
		c, err := a.Cost(a.Max, s.build(a, f, topicID, n).AppendTo(nil))
		require.NoError(t, err, f.path)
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
	return s.build(a, f, topicID, min(*responseLimit/perElement*95/100, 190_000+int(a.Key)*1_000_000))
}

// No request allocates out of proportion to socket.response.max.bytes (A8). The count includes garbage, and the copies that the
// network in memory makes.
func TestMostExpensiveRequestOfEveryAPI(t *testing.T) {
	const factor = 12
	synctest.Test(t, func(t *testing.T) {
		w := startWithState(t, 300, fmt.Sprint("socket.response.max.bytes=", *responseLimit), "auto.create.topics.enable=false")
		defer w.stop()
		topicID := w.node.broker.Image().Topic("t").ID
		for _, a := range api.NewTable(api.AtBrokers).Public() {
			for _, f := range fieldsOf(a.Key, reflect.Slice) {
				for _, s := range shapes {
					req := s.mostExpensive(t, a, f, topicID)
					if req == nil || !spare(req) {
						continue
					}
					if *framesDir != "" {
						require.NoError(t, os.WriteFile(filepath.Join(*framesDir, f.path+"-"+s.name), frameOf(req), 0o644))
						continue
					}
					allocated := w.allocatedFor(frameOf(req))
					t.Logf("%5.1f %s %s", float64(allocated)/float64(*responseLimit), f.path, s.name)
					assert.Less(t, allocated, factor**responseLimit, "%s, %s", f.path, s.name)
				}
			}
		}
	})
}

// spare keeps a request from changing the topics, and reports false if that is not possible.
func spare(req kmsg.Request) bool {
	if v := reflect.ValueOf(req).Elem().FieldByName("ValidateOnly"); v.IsValid() {
		v.SetBool(true)
	}
	r, deletes := req.(*kmsg.DeleteTopicsRequest)
	return !deletes || len(r.Topics) > 1
}

func (w *world) allocatedFor(frame []byte) int {
	var before, after runtime.MemStats
	synctest.Wait()
	runtime.ReadMemStats(&before)
	w.exchange(frame, io.Discard)
	runtime.ReadMemStats(&after)
	return int(after.TotalAlloc - before.TotalAlloc)
}

func TestClientsLearnOfTheResponseLimit(t *testing.T) { // A8
	synctest.Test(t, func(t *testing.T) {
		w := startWithState(t, 1, "socket.response.max.bytes=1")
		defer w.stop()
		configs := &kmsg.DescribeConfigsRequest{Version: 4, IncludeDocumentation: true}
		for range 1000 {
			configs.Resources = append(configs.Resources, kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "t"})
		}
		described := w.ask(configs).(*kmsg.DescribeConfigsResponse).Resources
		require.NotEmpty(t, described[0].Configs)
		require.Equal(t, kerr.PolicyViolation.Code, described[999].ErrorCode)
		require.Contains(t, *described[999].ErrorMessage, "socket.response.max.bytes")

		many := make([]string, 100_000)
		require.Equal(t, kerr.PolicyViolation.Code, w.ask(&kmsg.ListGroupsRequest{Version: 4, StatesFilter: many}).(*kmsg.ListGroupsResponse).ErrorCode)
		require.Nil(t, w.ask(&kmsg.DescribeGroupsRequest{Groups: many}), "a response without a place for the error would look like none")
		require.NotEmpty(t, w.logs.FilterMessageSnippet("socket.response.max.bytes").All())
	})
}
