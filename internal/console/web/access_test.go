package web_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/kbroker/kbroker/internal/admin"
)

func TestAVisitorHasThePermissionsOfTheirUser(t *testing.T) { // web.W1
	inWorld(t, append([]string{"http.auth.username=prometheus", "http.auth.password=other"}, secured...), func(w *world) {
		root, carol := w.logIn("admin"), w.visitor()
		root.ask(401, "metrics", "")
		root.allow("READ", "TOPIC", "open")
		root.allow("DESCRIBE", "TOPIC", "listed")
		for _, topic := range []string{"open", "listed", "vault"} {
			root.ask(200, "api/topic/create?name="+topic, `{"configs":{"cleanup.policy":"compact"}}`)
			root.ask(200, "api/topic/produce?name="+topic, `{"key":"aw==","value":"aGVsbG8="}`)
		}
		carol.ask(401, "api/login", `{"user":"carol","password":"wrong"}`)
		carol = w.logIn("carol")
		require.Contains(t, root.ask(200, "api/topics", ""), "vault")
		require.Contains(t, root.ask(200, "api/compaction", ""), "vault")
		for _, page := range []string{"topics", "health", "brokers", "groups", "transactions", "history"} {
			require.NotContains(t, carol.ask(200, "api/"+page, ""), "vault")
		}
		require.Contains(t, carol.ask(200, "api/records?name=open", ""), "hello")
		require.Contains(t, carol.ask(200, "api/topic?name=listed", ""), `"rights":["DESCRIBE"]`)
		for _, page := range []string{
			"records?name=listed", "records?name=vault", "topic?name=vault", "topic/history?name=vault", "compaction",
			"acls", "users", "quotas", "broker/settings?name=1", "broker/loggers?name=1", "tier",
		} {
			carol.ask(403, "api/"+page, "")
		}

		root.allow("DESCRIBE", "CLUSTER", "kafka-cluster")
		require.Contains(t, carol.ask(200, "api/acls", ""), `"rights":["DESCRIBE"]`)
		for path, body := range map[string]string{
			"topic/produce?name=open":  `{"key":"aw=="}`,
			"topic/delete?name=open":   `{"confirm":"open"}`,
			"acls/create":              acl("READ", "TOPIC", "vault"),
			"acls/delete":              acl("READ", "TOPIC", "open"),
			"user/password?name=admin": `{"password":"p","mechanisms":["SCRAM-SHA-256"]}`,
			"quotas/alter":             `{"entity":{"user":"carol"},"set":{"producer_byte_rate":1}}`,
			"broker/config?name=1":     `{"key":"log.retention.ms","value":"1"}`,
			"broker/logger?name=1":     `{"key":"root","value":"DEBUG"}`,
		} {
			carol.ask(403, "api/"+path, body)
		}

		root.ask(200, "api/acls/create", strings.Replace(acl("READ", "TOPIC", "vault"), `"*"`, `"`+host+`"`, 1))
		require.Contains(t, carol.ask(403, "api/records?name=vault", ""), "particular hosts")
		root.ask(200, "api/logout", "{}")
		root.ask(401, "api/topics", "")
	})
}

func TestACLsAreDeletedOneByOne(t *testing.T) {
	inWorld(t, secured, func(w *world) {
		root := w.logIn("admin")
		root.allow("READ", "TOPIC", "orders")
		root.allow("ALL", "TOPIC", "*")
		root.allow("WRITE", "TOPIC", "orders")
		for body, want := range map[string]string{
			acl("ANY", "TOPIC", "orders"): "want one of",
			acl("READ", "ANY", "orders"):  "want TOPIC",
			`{"acls":[]}`:                 "want 1 to 100",
			strings.Replace(acl("READ", "TOPIC", "orders"), "LITERAL", "MATCH", 1): "want LITERAL or PREFIXED",
			strings.Replace(acl("READ", "TOPIC", "orders"), "ALLOW", "ANY", 1):     "want ALLOW or DENY",
		} {
			require.Contains(t, root.ask(400, "api/acls/delete", body), want)
		}
		require.Contains(t, root.ask(400, "api/acls/create", acl("READ", "TOPIC", "orders*")), "matches no topic")
		require.Contains(t, root.ask(400, "api/acls/create", acl("WRITE", "GROUP", "g")), "has no operation write")
		root.ask(200, "api/acls/delete", acl("ALL", "TOPIC", "*"))
		root.ask(200, "api/acls/delete", acl("READ", "TOPIC", "orders"))
		var answer struct{ ACLs []admin.ACL }
		root.get("api/acls", &answer)
		require.Len(t, answer.ACLs, 1)
		require.Equal(t, "WRITE", answer.ACLs[0].Operation)
	})
	inWorld(t, nil, func(w *world) {
		require.Contains(t, w.visitor().ask(200, "api/acls", ""), `"enabled":false`)
	})
}

func TestANewPasswordReplacesAllOldOnes(t *testing.T) {
	inWorld(t, secured, func(w *world) {
		const old, changed = `"password":"hush-hush-old"`, `"password":"hush-hush-new"`
		root, dave := w.logIn("admin"), w.visitor()
		root.ask(400, "api/user/password?name=dave", `{`+old+`}`)
		root.ask(400, "api/user/password?name=dave", `{`+old+`,"mechanisms":["PLAIN"]}`)
		root.ask(400, "api/user/password?name=dave", `{"mechanisms":["SCRAM-SHA-256"]}`)
		root.ask(200, "api/user/password?name=dave", `{`+old+`,"mechanisms":["SCRAM-SHA-256","SCRAM-SHA-512"]}`)
		dave.ask(200, "api/login", `{"user":"dave",`+old+`}`)

		root.ask(200, "api/user/password?name=dave", `{`+changed+`,"mechanisms":["SCRAM-SHA-256"]}`)
		dave.ask(401, "api/topics", "")
		dave.ask(401, "api/login", `{"user":"dave",`+old+`}`)
		dave.ask(200, "api/login", `{"user":"dave",`+changed+`}`)
		require.Equal(t, 2, strings.Count(root.ask(200, "api/users", ""), `"user":"dave"`))

		root.ask(400, "api/user/delete?name=dave", `{"confirm":"Dave"}`)
		root.ask(200, "api/user/delete?name=dave", `{"confirm":"dave"}`)
		root.ask(404, "api/user/delete?name=dave", `{"confirm":"dave"}`)
		require.Contains(t, root.ask(200, "api/users", ""), `"credentials":[]`)
	})
}

func TestARemovedUserCannotRestoreItself(t *testing.T) {
	inWorld(t, secured, func(w *world) {
		const password = `{"password":"hush-hush-dave","mechanisms":["SCRAM-SHA-256"]}`
		root, dave := w.logIn("admin"), w.visitor()
		root.ask(200, "api/acls/create", strings.Replace(acl("ALTER", "CLUSTER", "kafka-cluster"), "carol", "dave", 1))
		for path, body := range map[string]string{"delete": `{"confirm":"dave"}`, "password": `{"password":"hush-hush-other"}`} {
			root.ask(200, "api/user/password?name=dave", password)
			dave.ask(200, "api/login", `{"user":"dave","password":"hush-hush-dave"}`)
			dave.ask(200, "api/user/password?name=dave", password)
			dave.ask(200, "api/users", "")
			root.ask(200, "api/user/"+path+"?name=dave", body)
			dave.ask(401, "api/user/password?name=dave", password)
		}
	})
}

func TestTheOnlySuperUserCannotDeleteItself(t *testing.T) {
	inWorld(t, append(slices.Clone(secured), "super.users=User:admin;User:ANONYMOUS;User:dave;User:erin"), func(w *world) {
		const password = `{"password":"hush-hush-dave","mechanisms":["SCRAM-SHA-256","SCRAM-SHA-512"]}`
		w.logIn("admin").ask(200, "api/user/password?name=dave", password)
		dave := w.visitor()
		dave.ask(200, "api/login", `{"user":"dave","password":"hush-hush-dave"}`)
		require.Contains(t, dave.ask(400, "api/user/delete?name=dave", `{"confirm":"dave"}`), "only super user")
		require.Equal(t, 2, strings.Count(dave.ask(200, "api/users", ""), `"user":"dave"`))
		dave.ask(200, "api/user/password?name=erin", password)
		dave.ask(200, "api/user/delete?name=dave", `{"confirm":"dave"}`)
	})
}

func TestAnACLNeedsANameThatATopicCanHave(t *testing.T) {
	inWorld(t, secured, func(w *world) {
		root := w.logIn("admin")
		for _, name := range []string{"orders ", "orders,events"} {
			literal := acl("READ", "TOPIC", name)
			for _, body := range []string{literal, strings.Replace(literal, "LITERAL", "PREFIXED", 1)} {
				require.Contains(t, root.ask(400, "api/acls/create", body), "matches no topic")
			}
		}
		root.ask(400, "api/acls/create", acl("READ", "TOPIC", "."))
		root.ask(200, "api/acls/create", strings.Replace(acl("READ", "TOPIC", "."), "LITERAL", "PREFIXED", 1))
	})
}

func TestNamesThatMeanSomethingElseGetANotice(t *testing.T) {
	inWorld(t, secured, func(w *world) {
		const password, limit = `{"password":"hush-hush-carol","mechanisms":["SCRAM-SHA-256"]}`, `,"set":{"producer_byte_rate":1024}}`
		root := w.logIn("admin")
		root.allow("READ", "TOPIC", "vault")
		require.Contains(t, root.ask(200, "api/user/password?name=carol", password), "1 ACL for User:carol")
		require.Contains(t, root.ask(200, "api/user/password?name=carol", password), `"notices":[]`, "a new password inherits nothing")
		require.Contains(t, root.ask(200, "api/user/password?name=car", password), `"notices":[]`)
		require.Contains(t, root.ask(200, "api/quotas/alter", `{"entity":{"user":"User:carol"}`+limit), "write carol")
		require.Contains(t, root.ask(200, "api/quotas/alter", `{"entity":{"user":"carol"}`+limit), `"notices":[]`)
	})
}

func TestQuotasAreSetAndRemoved(t *testing.T) {
	inWorld(t, nil, func(w *world) {
		const entity = `"entity":{"client-id":null,"user":"carol"}`
		v := w.visitor()
		v.ask(200, "api/quotas/alter", `{`+entity+`,"set":{"producer_byte_rate":1024,"request_percentage":12.5}}`)
		v.ask(200, "api/quotas/alter", `{`+entity+`,"set":{"consumer_byte_rate":7},"remove":["producer_byte_rate"]}`)
		v.ask(400, "api/quotas/alter", `{"entity":{"user":"carol","client":"typo"},"set":{"producer_byte_rate":1}}`)
		v.ask(400, "api/quotas/alter", `{`+entity+`,"set":{"producer_byte_rate":0}}`)
		require.Contains(t, v.ask(200, "api/quotas", ""),
			`"quotas":[{`+entity+`,"quotas":{"consumer_byte_rate":7,"request_percentage":12.5}}]`)
	})
}

func TestBrokerSettingsNameTheirSource(t *testing.T) {
	inWorld(t, append([]string{"log.retention.ms=5000", "ssl.key.password=" + secret}, secured...), func(w *world) {
		root := w.logIn("admin")
		type entry struct{ Name, Value, Source string }
		find := func(page, name string) string {
			var answer struct{ Settings, Loggers []entry }
			root.get("api/broker/"+page+"?name=1", &answer)
			all := append(answer.Settings, answer.Loggers...)
			found := all[slices.IndexFunc(all, func(e entry) bool { return e.Name == name })]
			return found.Value + " " + found.Source
		}
		require.Equal(t, " STATIC_BROKER_CONFIG", find("settings", "ssl.key.password"))
		require.Equal(t, "5000 STATIC_BROKER_CONFIG", find("settings", "log.retention.ms"))
		root.ask(200, "api/broker/config?name=default", `{"key":"log.retention.ms","value":"6000"}`)
		root.ask(200, "api/broker/config?name=1", `{"key":"log.retention.ms","value":"7000"}`)
		require.Equal(t, "7000 DYNAMIC_BROKER_CONFIG", find("settings", "log.retention.ms"))
		root.ask(200, "api/broker/config?name=1", `{"key":"log.retention.ms","value":null}`)
		require.Equal(t, "6000 DYNAMIC_DEFAULT_BROKER_CONFIG", find("settings", "log.retention.ms"))
		root.ask(400, "api/broker/config", `{"key":"log.retention.ms","value":"1"}`)
		root.ask(400, "api/broker/config?name=1", `{"key":"node.id","value":"2"}`)
		require.Contains(t, root.ask(400, "api/broker/settings?name=9", ""), "no broker 9")

		root.ask(200, "api/broker/logger?name=1", `{"key":"root","value":"WARN"}`)
		require.Equal(t, "WARN DYNAMIC_BROKER_LOGGER_CONFIG", find("loggers", "root"))
		root.ask(400, "api/broker/logger?name=1", `{"key":"root","value":"LOUD"}`)
	})
}
