package main

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestReadyAsksTheConfiguredNode(t *testing.T) {
	for status, want := range map[int]int{http.StatusOK: 0, http.StatusServiceUnavailable: 1} {
		node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { http.Error(w, "reason of "+r.URL.Path, status) }))
		address := node.Listener.Addr().(*net.TCPAddr)
		code, out, errOut := runCommand(t, "--override", fmt.Sprint("http.listener=:", address.Port), "ready")
		require.Equal(t, want, code, errOut)
		require.Contains(t, out+errOut, []string{"ready\n", "not ready: reason of /readyz"}[want])
		code, _, errOut = runCommand(t, "ready", "--override", "http.listener=", "--override", "listeners=PLAINTEXT://"+address.String())
		require.Zero(t, code, errOut)
		node.Close()
		code, _, errOut = runCommand(t, "ready", "--override", "http.listener=", "--override", "listeners=PLAINTEXT://"+address.String())
		require.Equal(t, 1, code)
		require.Contains(t, errOut, "the node is stopped or still starting")
	}
}
