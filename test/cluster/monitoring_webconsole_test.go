package cluster

import (
	"io"
	"net/http"
	"net/http/cookiejar"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/config"
)

const consoleAddress = "127.0.10.1:9644"

var consoleSettings = []string{"http.listener=" + consoleAddress, "http.console.access=write"}

// visitor is a browser at the console of a world.
type visitor struct {
	*world
	scheme string
	http   http.Client
}

func (w *world) visitor() *visitor {
	jar, _ := cookiejar.New(nil)
	return &visitor{w, "http", http.Client{Jar: jar, Transport: &http.Transport{DialContext: w.net.Host("client").Dial, DisableKeepAlives: true}}}
}

// ask requires a status and returns the answer. A request with a body is a POST.
func (v *visitor) ask(status int, path, body string) string {
	v.Helper()
	req, err := http.NewRequest(http.MethodGet, v.scheme+"://"+consoleAddress+"/"+path, strings.NewReader(body))
	require.NoError(v, err)
	if body != "" {
		req.Method = http.MethodPost
		req.Header.Set("Content-Type", "application/json")
	}
	resp, err := v.http.Do(req)
	require.NoError(v, err)
	defer resp.Body.Close()
	answer, err := io.ReadAll(resp.Body)
	require.NoError(v, err)
	require.Equal(v, status, resp.StatusCode, "%s: %s", path, answer)
	return string(answer)
}

func TestWebConsoleDoesNotShowTheNodesCertificate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, append(newTestPKI(t).settings("listeners=SSL://"+address, "inter.broker.listener.name=SSL", "ssl.client.auth=requested",
			"authorizer.class.name="+config.StandardAuthorizer, "super.users=User:CN=node", "http.console.listener.name=ssl",
			"http.auth.username=u", "http.auth.password=p"), consoleSettings...)...)
		w.start()
		defer w.stop()
		v := w.visitor()
		v.ask(401, "api/topics", "")
		resp, err := v.http.Post("http://u:p@"+consoleAddress+"/api/topic/create?name=t", "application/json", strings.NewReader("{}"))
		require.NoError(t, err)
		defer resp.Body.Close()
		answer, _ := io.ReadAll(resp.Body)
		require.Contains(t, string(answer), "TOPIC_AUTHORIZATION_FAILED")
	})
}

func TestWebConsoleLogsInOverTLS(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		certificates := newTestPKI(t)
		w := newWorld(t, saslSettings(certificates.settings("http.ssl.enable=true", "http.listener="+consoleAddress)...)...)
		w.start()
		defer w.stop()
		v := w.visitor()
		v.ask(400, "api/topics", "")
		v.scheme, v.http.Transport = "https", &http.Transport{DialTLSContext: certificates.dialer(w.net.Host("client").Dial), DisableKeepAlives: true}
		v.ask(401, "api/topics", "")
		resp, err := v.http.Post("https://"+consoleAddress+"/api/login", "application/json", strings.NewReader(`{"user":"admin","password":"hush-hush-admin"}`))
		require.NoError(t, err)
		require.NoError(t, resp.Body.Close())
		require.Contains(t, resp.Header.Get("Set-Cookie"), "; Secure")
		v.ask(200, "api/topics", "")
	})
}
