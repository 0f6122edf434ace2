package main

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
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

func TestReadyWaitsForTheBrokerWhicheverListenerComesFirst(t *testing.T) {
	controller, broker := httptest.NewServer(nil), httptest.NewServer(nil)
	defer controller.Close()
	ready := func(roles string, listeners ...string) int {
		code, _, _ := runCommand(t, "ready", "--override", "http.listener=", "--override", "process.roles="+roles, "--override", "node.id=1",
			"--override", "controller.quorum.voters=1@"+controller.Listener.Addr().String(), "--override", "controller.listener.names=CONTROLLER",
			"--override", "listeners="+strings.Join(listeners, ","))
		return code
	}
	forControllers, forClients := "CONTROLLER://"+controller.Listener.Addr().String(), "PLAINTEXT://"+broker.Listener.Addr().String()
	require.Zero(t, ready("broker,controller", forControllers, forClients))
	broker.Close()
	require.Equal(t, 1, ready("broker,controller", forControllers, forClients))
	require.Equal(t, 1, ready("broker,controller", forClients, forControllers))
	require.Zero(t, ready("controller", forControllers))
}
