package web_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestARepeatedRequestGetsTheFirstAnswer(t *testing.T) {
	inWorld(t, nil, func(w *world) {
		w.create("t")
		v := w.visitor()
		first := v.ask(200, "api/topic/produce?name=t&once=a", `{"value":""}`)
		require.Equal(w, first, v.ask(200, "api/topic/produce?name=t&once=a", `{"value":""}`))
		require.Contains(w, v.ask(200, "api/topic/produce?name=t&once=b", `{"value":""}`), `"offset":1`)
	})
}

func TestAskingForTheSessionDoesNotKeepItAlive(t *testing.T) {
	inWorld(t, secured, func(w *world) {
		v := w.logIn("carol")
		time.Sleep(20 * time.Minute)
		require.Contains(w, v.ask(200, "api/session", ""), `"access"`)
		time.Sleep(20 * time.Minute)
		require.NotContains(w, v.ask(200, "api/session", ""), `"access"`)
	})
}
