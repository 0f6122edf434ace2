package console

import (
	"crypto/sha256"
	"crypto/subtle"
	"io"
	"net"
	"net/http"
	"os"
	"regexp"
	"strings"

	"github.com/kbroker/kbroker/internal/security/httpauth"
)

// Access protects everything but the health checks. The zero value admits every client.
type Access struct {
	// Username and Password are the login for HTTP basic authentication. An empty Username means that there is none.
	Username, Password string
	// Secured is set on a node with TLS, SASL or ACLs.
	Secured bool
	// Hosts are the names under which a browser may read the metrics and profiles of a listener without a password (console.H4).
	Hosts httpauth.Hosts
}

// NoLoginAdvice explains why a secured node hides its metrics.
const NoLoginAdvice = "this node is secured, so its HTTP listener serves only health checks without a login: " +
	"set http.auth.username and http.auth.password"

// HealthOnly reports whether the console refuses everything but health checks to clients without a certificate (console.H2).
func (a Access) HealthOnly() bool { return a.Secured && a.Username == "" }

// refuseRebinding enforces console.H4. A password or the name in a certificate already stops a foreign page.
func (a Access) refuseRebinding(addr net.Addr, next http.Handler) http.Handler {
	if a.Username != "" || !httpauth.IsLoopback(addr) {
		return next
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if err := a.Hosts.Check(r); err != nil && r.TLS == nil && httpauth.IsFromBrowser(r) {
			answer(w, http.StatusForbidden, err.Error())
			return
		}
		next.ServeHTTP(w, r)
	})
}

// protect enforces console.H1 and console.H2. A verified client certificate counts as a login where no password is configured.
func (a Access) protect(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case a.Username != "" && !a.accepts(r):
			w.Header().Set("WWW-Authenticate", `Basic realm="kbroker", charset="UTF-8"`)
			answer(w, http.StatusUnauthorized, "log in with http.auth.username and http.auth.password")
		case a.HealthOnly() && (r.TLS == nil || len(r.TLS.PeerCertificates) == 0):
			answer(w, http.StatusForbidden, NoLoginAdvice)
		default:
			next.ServeHTTP(w, r)
		}
	})
}

// accepts compares hashes, so that the time it takes reveals neither the password nor its length.
func (a Access) accepts(r *http.Request) bool {
	user, password, _ := r.BasicAuth()
	got, want := sha256.Sum256([]byte(user+":"+password)), sha256.Sum256([]byte(a.Username+":"+a.Password))
	return subtle.ConstantTimeCompare(got[:], want[:]) == 1
}

// secretArgument matches the value of an --override that holds a secret, up to the end of the argument.
var secretArgument = regexp.MustCompile(`(?i)((?:password|secret|jaas\.config|\.key|passphrase)\s*=)[^\x00]*`)

// commandLine is pprof.Cmdline without secrets (console.H3).
func commandLine(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	_, _ = io.WriteString(w, withoutSecrets(os.Args)) // a client that has left needs no answer
}

func withoutSecrets(args []string) string {
	return secretArgument.ReplaceAllString(strings.Join(args, "\x00"), "${1}[hidden]")
}
