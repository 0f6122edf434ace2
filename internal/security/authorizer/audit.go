package authorizer

import (
	"fmt"
	"hash/crc32"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"
	"golang.org/x/time/rate"

	"github.com/kbroker/kbroker/internal/base/identity"
	"github.com/kbroker/kbroker/internal/base/logging"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/protocol/private"
)

// Limits of the audit log (Z5). Principals are spread over buckets, each with its own limit, so that one client in a
// retry loop does not crowd out the refusals of all others.
const (
	auditBuckets   = 32
	linesPerSecond = 2
	lineBurst      = 50
	// maxLoggedName bounds the bytes of a name in a line. Every valid topic name fits.
	maxLoggedName = 512
)

// Audit logs and counts decisions: refusals at level info, and allowed operations at level debug. The authorizers of a
// node share one Audit. It is safe for concurrent use.
type Audit struct {
	log, startLog *zap.Logger
	limits        [auditBuckets]*rate.Limiter
	denied        *prometheus.CounterVec
	dropped       prometheus.Counter
}

// NewAudit returns an Audit and registers its metrics.
func NewAudit(log *zap.Logger, metrics prometheus.Registerer) *Audit {
	a := &Audit{
		log: log, startLog: logging.Limit(log, 10*time.Second, 1),
		denied: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "kbroker_authorization_denied_total", Help: "Operations that the authorizer denied. Resources that a list leaves out do not count.",
		}, []string{"resource_type", "operation"}),
		dropped: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "kbroker_authorization_log_dropped_total", Help: "Denied operations that the rate limit kept out of the log.",
		}),
	}
	for i := range a.limits {
		a.limits[i] = rate.NewLimiter(linesPerSecond, lineBurst)
	}
	metrics.MustRegister(a.denied, a.dropped)
	return a
}

func (a *Audit) record(caller *identity.Caller, action *Action, d decision) {
	switch {
	case d.allowed:
		if line := a.log.Check(zap.DebugLevel, ""); line != nil {
			line.Message = auditLine(caller, action, d)
			line.Write()
		}
	case !action.Quiet:
		a.denied.WithLabelValues(action.ResourceType.String(), OperationName(action.Operation)).Inc()
		if a.limits[crc32.ChecksumIEEE([]byte(caller.Principal.Name))%auditBuckets].Allow() {
			a.log.Info(auditLine(caller, action, d))
		} else {
			a.dropped.Inc()
		}
	}
}

func (a *Audit) notReady(caller identity.Caller) {
	a.startLog.Warn("a request is turned away because the ACLs are not loaded yet; if it comes from another controller, "+
		"add its principal to super.users, and the listener to early.start.listeners if that is set",
		zap.String("principal", caller.Principal.String()), zap.String("host", caller.Host), zap.String("listener", caller.Listener))
}

// auditLine has the wording of Kafka's authorizer log, because operators search for it and alert on it.
func auditLine(caller *identity.Caller, action *Action, d decision) string {
	verdict, rule, host, api := "Denied", d.rule, caller.Host, kmsg.NameForKey(action.API)
	if d.allowed {
		verdict = "Allowed"
	}
	if acl := d.acl; acl != nil {
		rule += fmt.Sprintf("(acl=StandardAcl[resourceType=%s, resourceName=%s, patternType=%s, principal=%s, host=%s, operation=%s, permissionType=%s])",
			acl.ResourceType, printable(acl.ResourceName), acl.PatternType, printable(acl.Principal), acl.Host, OperationName(acl.Operation), acl.Permission)
	}
	if addr := addressOf(caller); addr.IsValid() {
		host = metadata.ACLHost(addr)
	}
	if action.API >= private.FirstKey {
		api = private.Name(action.API)
	}
	return fmt.Sprintf("Principal = %s is %s operation = %s from host = %s on resource = %s:LITERAL:%s for request = %s with resourceRefCount = 1 based on rule %s",
		printable(caller.Principal.String()), verdict, OperationName(action.Operation), host,
		resourceNames[action.ResourceType], printable(action.ResourceName), kafkaSpelling.Replace(api), rule)
}

var resourceNames = map[kmsg.ACLResourceType]string{
	kmsg.ACLResourceTypeTopic: "Topic", kmsg.ACLResourceTypeGroup: "Group", kmsg.ACLResourceTypeCluster: "Cluster",
	kmsg.ACLResourceTypeTransactionalId: "TransactionalId", kmsg.ACLResourceTypeDelegationToken: "DelegationToken", kmsg.ACLResourceTypeUser: "User",
}

// kafkaSpelling turns kmsg's names of APIs into Kafka's.
var kafkaSpelling = strings.NewReplacer("ACL", "Acl", "ID", "Id", "SCRAM", "Scram", "PartitionAssignments", "PartitionReassignments")

// printable shortens a name that a client chose, and quotes it if it could break the line.
func printable(name string) string {
	if len(name) > maxLoggedName {
		name = strings.ToValidUTF8(name[:maxLoggedName], "") + "..."
	}
	if !strconv.CanBackquote(name) {
		return strconv.Quote(name)
	}
	return name
}
