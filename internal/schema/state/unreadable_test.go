package state

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestTheIDOfAnUnreadableRecordStaysTaken(t *testing.T) {
	for value, want := range map[string]int32{
		`{"id":900,"schema":"\"lo`:                      900,
		`{"references":{},"id":900,"schema":"\"int\""}`: 900,
		`{"id":"900","schema":"\"int\""}`:               900,
		`{"id":3}`:                                      7,
		`{"id":4294968196}`:                             7,
		`junk`:                                          7,
	} {
		b := NewBuilder()
		b.Apply(key{Type: typeSchema, Subject: ":.c:a", Version: 1}.record(schemaValue{ID: 7, Schema: new(`"int"`)}))
		b.Apply(Record{Key: []byte(key{Type: typeSchema, Subject: ":.c:b", Version: 1}.String()), Value: []byte(value)})
		highest, _ := b.State().highest.Get(".c")
		assert.Equal(t, want, highest, value)
		assert.NotNil(t, b.State().Unreadable(), value)
	}
}

// Otherwise the schemas that refer to the version would change their meaning, and the warning would disappear.
func TestANewVersionDoesNotReplaceAnUnreadableOne(t *testing.T) {
	b := NewBuilder()
	b.Apply(Record{Key: []byte(`{"version":1,"subject":"a","keytype":"SCHEMA"}`), Value: []byte("junk")})
	for subject, want := range map[string]int32{"a": 2, "b": 1} {
		change := &Change{Action: RegisterSchema, Scope: subject, Schema: &SchemaRequest{Schema: `"int"`}}
		plan, err := View{State: b.State(), Access: AllowAll}.Decide(t.Context(), change)
		require.NoError(t, err)
		require.Equal(t, want, plan.version.Number, subject)
	}
}
