// Package requestgen builds requests of every API by reflection, so that tests of limits leave out no field.
package requestgen

import (
	"reflect"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// plausibleNumbers are values with which a request gets past the first checks of its handler, by the name of the field.
var plausibleNumbers = map[string]int64{
	"TimeoutMillis": 10_000, "SessionTimeoutMillis": 10_000, "RebalanceTimeoutMillis": 10_000, "TransactionTimeoutMillis": 10_000,
	"NumPartitions": 1, "ReplicationFactor": 1, "Acks": -1, "MaxBytes": 1 << 20, "PartitionMaxBytes": 1 << 20, "ReplicaID": -1,
	"ResourceType": int64(kmsg.ConfigResourceTypeTopic), "ResourcePatternType": int64(kmsg.ACLResourcePatternTypeLiteral),
	"Operation": int64(kmsg.ACLOperationRead), "PermissionType": int64(kmsg.ACLPermissionTypeAllow), "Generation": -1,
	"Mechanism": 1, "Iterations": 4096,
}

// plausibleTexts does the same for strings. All others are "t", which names a topic, a group and a transactional id.
var plausibleTexts = map[string]string{"MemberID": "", "Principal": "User:t", "Host": "*", "Type": "user", "Key": "producer_byte_rate"}

// Field is a string or an array in a request. It lies in the first element of the arrays around it.
type Field struct {
	Path string
	// In finds the field in a request, and creates what leads to it.
	In func(req kmsg.Request) reflect.Value
}

// Plausible returns a request without arrays and optional strings.
func Plausible(key, version int16) kmsg.Request {
	req := kmsg.RequestForKey(key)
	makePlausible(reflect.ValueOf(req).Elem(), "")
	req.SetVersion(version)
	switch r := req.(type) {
	case *kmsg.JoinGroupRequest:
		r.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "t"}}
	case *kmsg.InitProducerIDRequest:
		r.TransactionalID = new("t")
	case *kmsg.ConsumerGroupHeartbeatRequest:
		r.Group, r.MemberID, r.SubscribedTopicNames, r.Topics = "consumer", "t", []string{"t"}, []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	case *kmsg.ShareGroupHeartbeatRequest:
		r.GroupID, r.MemberID, r.SubscribedTopicNames = "share", "t", []string{"t"}
	case *kmsg.ShareFetchRequest:
		r.GroupID, r.MemberID = new("share"), new("t")
	case *kmsg.StreamsGroupHeartbeatRequest:
		r.Group, r.MemberID, r.ProcessID, r.Topology = "streams", "t", new("t"), &kmsg.StreamsGroupHeartbeatRequestTopology{}
		r.ActiveTasks, r.StandbyTasks, r.WarmupTasks = []kmsg.TaskIDs{}, []kmsg.TaskIDs{}, []kmsg.TaskIDs{}
	}
	return req
}

func makePlausible(v reflect.Value, name string) {
	if d, ok := v.Addr().Interface().(interface{ Default() }); ok {
		d.Default()
	}
	if n, ok := plausibleNumbers[name]; ok && v.CanInt() {
		v.SetInt(n)
	}
	if v.Kind() == reflect.String {
		text, ok := plausibleTexts[name]
		if !ok {
			text = "t"
		}
		v.SetString(text)
	}
	for i := 0; v.Kind() == reflect.Struct && v.Type() != reflect.TypeFor[kmsg.Tags]() && i < v.NumField(); i++ {
		makePlausible(v.Field(i), v.Type().Field(i).Name)
	}
}

// inside returns the first element of an array, or what a pointer refers to. It creates that if necessary.
func inside(v reflect.Value) reflect.Value {
	switch {
	case v.Kind() == reflect.Pointer && v.IsNil():
		v.Set(reflect.New(v.Type().Elem()))
		makePlausible(v.Elem(), "")
	case v.Kind() == reflect.Slice && v.Len() == 0:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		makePlausible(v.Index(0), "")
	}
	if v.Kind() == reflect.Pointer {
		return v.Elem()
	}
	return v.Index(0)
}

// Fields lists the strings (reflect.String) or the arrays (reflect.Slice) of a request, in any of its versions.
func Fields(key int16, kind reflect.Kind) (fields []Field) {
	var visit func(t reflect.Type, f Field)
	visit = func(t reflect.Type, f Field) {
		if t == reflect.TypeFor[[]byte]() || t == reflect.TypeFor[kmsg.Tags]() {
			return
		}
		if t.Kind() == kind {
			fields = append(fields, f)
		}
		if t.Kind() == reflect.Slice || t.Kind() == reflect.Pointer {
			visit(t.Elem(), Field{f.Path, func(req kmsg.Request) reflect.Value { return inside(f.In(req)) }})
		}
		for i := 0; t.Kind() == reflect.Struct && i < t.NumField(); i++ {
			visit(t.Field(i).Type, Field{f.Path + "." + t.Field(i).Name, func(req kmsg.Request) reflect.Value { return f.In(req).Field(i) }})
		}
	}
	visit(reflect.TypeOf(kmsg.RequestForKey(key)).Elem(), Field{kmsg.NameForKey(key), func(req kmsg.Request) reflect.Value { return reflect.ValueOf(req).Elem() }})
	return fields
}

// Frame returns a request as it goes over the wire.
func Frame(req kmsg.Request) []byte { return kmsg.NewRequestFormatter().AppendRequest(nil, req, 1) }
