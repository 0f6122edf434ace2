package web

import (
	"context"
	"errors"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/kbroker/kbroker/internal/admin"
	"github.com/kbroker/kbroker/internal/admin/schemas"
	"github.com/kbroker/kbroker/internal/security/auditlog"
)

// route is a part of the API that needs a session.
type route struct {
	pattern string
	level   level
	// cached marks an answer about the whole cluster, which has no parameters.
	cached bool
	serve  serveFunc
}

// asksCoordinators reports whether a route is about a group, or about the whole cluster with its groups and transactional ids.
// Such a route must not keep its client after it has answered.
func (rt route) asksCoordinators() bool {
	return rt.cached || strings.Contains(rt.pattern, " /api/group")
}

// These routes read records.
const (
	recordsRoute    = "GET /api/records"
	keyRoute        = "POST /api/topic/key"
	keyHistoryRoute = "GET /api/key/records"
	findKeysRoute   = "POST /api/keys/find"
	startAuditRoute = "POST /api/audit/start"
)

func routes() []route {
	return []route{
		{"GET /api/health", levelMetadata, true, (*call).health},
		{"GET /api/brokers", levelMetadata, true, (*call).brokers},
		{"GET /api/rights", levelMetadata, true, (*call).clusterRights},
		{"GET /api/topics", levelMetadata, true, (*call).topics},
		{"GET /api/groups", levelMetadata, true, (*call).groups},
		{"GET /api/clients", levelMetadata, false, (*call).clients},
		{"GET /api/transactions", levelMetadata, true, (*call).transactions},
		{"GET /api/compaction", levelMetadata, true, (*call).compaction},
		{"GET /api/acls", levelMetadata, true, (*call).acls},
		{"GET /api/users", levelMetadata, true, (*call).users},
		{"GET /api/tier", levelMetadata, true, (*call).tier},
		{"GET /api/mirrors", levelMetadata, true, (*call).mirrors},
		{"GET /api/mirror", levelMetadata, false, (*call).mirror},
		{"GET /api/quotas", levelMetadata, true, (*call).quotas},
		{"GET /api/schemas", levelMetadata, true, (*call).subjects},
		{"GET /api/schema", levelMetadata, false, (*call).subject},
		{"GET /api/topic/subjects", levelMetadata, false, (*call).topicSubjects},
		{"POST /api/schema/check", levelMetadata, false, onSubject().then((*call).checkSchema)},
		{"GET /api/history", levelMetadata, true, (*call).clusterHistory},
		{"GET /api/topic/history", levelMetadata, false, (*call).topicHistory},
		{"GET /api/group/history", levelMetadata, false, (*call).groupHistory},
		{"GET /api/broker/settings", levelMetadata, false, (*call).brokerSettings},
		{"GET /api/broker/loggers", levelMetadata, false, (*call).brokerLoggers},
		{"GET /api/topic", levelMetadata, false, (*call).topic},
		{"GET /api/group", levelMetadata, false, (*call).group},
		{"GET /api/group/offsets-at", levelMetadata, false, (*call).offsetsAt},
		{recordsRoute, levelRead, false, onTopic(kadm.OpRead).then((*call).records)},
		{keyHistoryRoute, levelRead, false, onTopic(kadm.OpRead).then((*call).keyHistory)},
		{keyRoute, levelRead, false, onTopic(kadm.OpRead).then((*call).lookUpKey)},
		{findKeysRoute, levelRead, false, ifSecured((*call).checkMayReadSome).then((*call).findKeys)},
		{"GET /api/keys/status", levelRead, false, (*call).keyJobStatus},
		{"POST /api/keys/stop", levelRead, false, (*call).stopKeyJob},
		{"POST /api/keys/erase", levelWrite, false, (*call).eraseFound},
		{"POST /api/topic/risks", levelRead, false, (*call).topicRisks},
		{"POST /api/broker/risks", levelRead, false, (*call).brokerRisks},
		{"GET /api/audit", levelRead, false, (*call).auditStatus},
		{startAuditRoute, levelRead, false, (*call).startAudit},
		{"POST /api/audit/stop", levelRead, false, (*call).stopAudit},
		{"POST /api/topic/create", levelWrite, false, onNewTopic().then((*call).createTopic)},
		{"POST /api/topic/partitions", levelWrite, false, onTopic(kadm.OpAlter).then((*call).addPartitions)},
		{"POST /api/topic/config", levelWrite, false, onTopic(kadm.OpAlterConfigs).then((*call).alterConfig)},
		{"POST /api/topic/produce", levelWrite, false, onTopic(kadm.OpWrite).then((*call).produce)},
		{"POST /api/topic/resend", levelWrite, false, onTopic(kadm.OpWrite).then((*call).resend)},
		{"GET /api/topic/empty", levelMetadata, false, onTopic(kadm.OpDelete).then((*call).previewEmptying)},
		{"POST /api/topic/empty", levelWrite, false, onTopic(kadm.OpDelete).then((*call).emptyTopic)},
		{"POST /api/topic/compact", levelWrite, false, onTopic(kadm.OpAlter).then((*call).compactNow)},
		{"POST /api/topic/erase", levelWrite, false, onTopic(kadm.OpRead).then((*call).eraseKey)},
		{"GET /api/record/erase", levelMetadata, false, onTopic(kadm.OpDelete).then((*call).checkRecordErasure)},
		{"POST /api/record/erase", levelWrite, false, onTopic(kadm.OpDelete).then((*call).eraseRecord)},
		{"POST /api/topic/delete", levelWrite, false, onTopic(kadm.OpDelete).then((*call).deleteTopic)},
		{"POST /api/schema/register", levelWrite, false, onSubject().then((*call).registerSchema)},
		{"POST /api/group/offsets", levelWrite, false, onGroup().then((*call).commitOffsets)},
		{"POST /api/group/delete", levelWrite, false, onGroup().then((*call).deleteGroup)},
		{"POST /api/acls/create", levelWrite, false, onCluster(kadm.OpAlter).then((*call).createACLs)},
		{"POST /api/acls/delete", levelWrite, false, onCluster(kadm.OpAlter).then((*call).deleteACLs)},
		{"POST /api/user/password", levelWrite, false, onCluster(kadm.OpAlter).then((*call).setPassword)},
		{"POST /api/user/delete", levelWrite, false, onCluster(kadm.OpAlter).then((*call).deleteUser)},
		{"POST /api/quotas/alter", levelWrite, false, onCluster(kadm.OpAlterConfigs).then((*call).alterQuotas)},
		{"POST /api/broker/config", levelWrite, false, onCluster(kadm.OpAlterConfigs).then((*call).alterBrokerSetting)},
		{"POST /api/broker/logger", levelWrite, false, onCluster(kadm.OpAlterConfigs).then((*call).alterLogger)},
		{"POST /api/broker/demote", levelWrite, false, onCluster(kadm.OpAlter).then(setDemoted(true))},
		{"POST /api/broker/undemote", levelWrite, false, onCluster(kadm.OpAlter).then(setDemoted(false))},
	}
}

// call is one request of a session.
type call struct {
	client  *admin.Client
	server  *Server
	session *session
	request *http.Request
	// name is the topic, group, user or broker. It is a query parameter, because a group's name may hold slashes and dots.
	name string
	// details is what the audit log tells about the request besides its name. It must hold no secret and no record.
	details auditlog.Details
	// repeated marks a further step of a change that the audit log has already.
	repeated bool
}

// optional turns the failure of a part of an answer into a warning.
func (c *call) optional(part string, err error) {
	if err != nil {
		admin.Lackf(c.client, "%s: %s", part, explain(err))
	}
}

func (s *Server) inSession(rt route) sessionHandler {
	return func(r *http.Request) ([]byte, error) {
		session, err := s.authenticate(r)
		if err != nil {
			return nil, err
		}
		client := session.client
		if rt.asksCoordinators() {
			if client, err = session.coordinators.get(client); err != nil {
				return nil, err
			}
		}
		c := &call{client: admin.New(client), server: s, session: session, request: r, name: r.URL.Query().Get("name")}
		if s.isRestricted(session) {
			c.client.Rights = admin.NewRights(c.client)
		}
		if rt.cached {
			return session.cache.get(r.Context(), rt.pattern, func() ([]byte, error) { return c.run(r.Context(), rt) })
		}
		if id := r.URL.Query().Get("once"); id != "" && rt.level == levelWrite {
			return c.runOnce(rt, id)
		}
		return c.runAndRecord(r.Context(), rt)
	}
}

func (c *call) runAndRecord(ctx context.Context, rt route) ([]byte, error) {
	body, err := c.run(ctx, rt)
	if c.repeated && err == nil {
		return body, nil
	}
	if rt.level == levelWrite {
		c.session.cache.clear()
	}
	c.recordCall(rt, err)
	return body, err
}

// readRetries bounds how often a read is repeated after a network error. The client sends some requests to any broker, and
// can give up at a dead one although others would answer.
const readRetries = 4

// run adds the time, from which the page computes rates, and the warnings to an answer. It marks one whose lists may lack entries.
func (c *call) run(ctx context.Context, rt route) ([]byte, error) {
	slots := c.server.queries
	if rt.level == levelRead {
		slots = c.server.reads
	}
	if err := slots.acquire(ctx); err != nil {
		return nil, err
	}
	defer slots.release()
	account := c.server.o.SchemaMemory.Open()
	defer account.Close()
	ctx = schemas.WithMemory(ctx, account)
	warnings, began := []string{}, time.Now()
	c.client.Warn = func(message string) { warnings = append(warnings, message) }
	answer, err := rt.serve(c, ctx)
	for try := 0; try < readRetries && c.request.Method == http.MethodGet && ctx.Err() == nil && errors.As(err, new(*net.OpError)); try++ {
		warnings = warnings[:0]
		answer, err = rt.serve(c, ctx)
	}
	if err != nil {
		return nil, c.explainDenial(rt, err)
	}
	answer["at"], answer["warnings"] = began.UnixMilli(), warnings
	if admin.IsIncomplete(c.client) {
		answer["incomplete"] = true
	}
	return marshal(answer)
}
