package admin

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/identity"
	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/security/authorizer"
	"github.com/kbroker/kbroker/protocol/private"
)

// noticeTimeout keeps a silent broker from holding up a change of ACLs for the sake of a notice.
const noticeTimeout = 5 * time.Second

var errNoAccessRequest = errors.New("it runs Apache Kafka, or a release of kbroker before 0.8.0")

var accessCarrier = carrier{
	unsupported: errNoAccessRequest,
	wrap: func(body private.OperationRequest) kmsg.Request {
		return &private.DescribeAccessRequest{OperationRequest: body}
	},
}

// CheckAccess asks the authorizer of the first broker that answers how it would decide.
func (c *Client) CheckAccess(ctx context.Context, q authorizer.Question) (answer authorizer.Answer, err error) {
	brokers, err := c.OperationBrokers(ctx, accessCarrier)
	if err != nil {
		return answer, err
	}
	defer brokers.Close()
	for _, b := range brokers.Up {
		err = c.whileServing(ctx, b.NodeID, func(ctx context.Context) error {
			return brokers.call(ctx, b, string(authorizer.CheckAccess), q, &answer)
		})
		if _, refused := errors.AsType[*Refusal](err); err == nil || refused || ctx.Err() != nil {
			break
		}
	}
	if errors.Is(err, kerr.SecurityDisabled) {
		err = aclError(kerr.SecurityDisabled.Code, nil)
	}
	return answer, err
}

// ACLNotices is PrincipalNotices for the principals of new ACLs.
func (c *Client) ACLNotices(ctx context.Context, acls []NewACL) []string {
	principals := make([]string, len(acls))
	for i, a := range acls {
		principals[i] = a.Principal
	}
	return c.PrincipalNotices(ctx, principals)
}

// PrincipalNotices says why ACLs for these principals can match nobody, or not at every listener. The cluster stores them anyway, as
// Kafka does. The brokers are asked only if a principal is a group.
func (c *Client) PrincipalNotices(ctx context.Context, principals []string) []string {
	notices, hasGroups := map[string]bool{}, false
	for _, text := range principals {
		p, _ := identity.ParsePrincipal(text) // Without a colon, the type is empty.
		switch {
		case p.Type != identity.UserType && p.Type != identity.GroupType:
			notices[fmt.Sprintf("ACLs for principals of the type %q match nobody in kbroker: write User:NAME or Group:NAME, with that case", p.Type)] = true
		case authorizer.LooksLikePattern(text):
			notices[fmt.Sprintf("%q matches only a %s with exactly that name: the only wildcard is User:*", text, strings.ToLower(p.Type))] = true
		case p.Name == "" || p.Name != strings.TrimSpace(p.Name):
			notices[fmt.Sprintf("%q may match nobody, because its name is empty or has a space at one end", text)] = true
		case p.Type == identity.GroupType:
			hasGroups = true
		}
	}
	found := append([]string{}, lists.SortedKeys(notices)...)
	if hasGroups {
		found = append(found, c.groupNotices(ctx)...)
	}
	return found
}

// groupNotices asks every broker, because a DENY is worth little if one of them ignores it.
func (c *Client) groupNotices(ctx context.Context) (notices []string) {
	ctx, cancel := context.WithTimeout(ctx, noticeTimeout)
	defer cancel()
	brokers, err := c.OperationBrokers(ctx, accessCarrier)
	if err != nil {
		return []string{groupNotice(authorizer.GroupSources{}, err)}
	}
	defer brokers.Close()
	texts := make([]string, len(brokers.Up))
	var asking sync.WaitGroup
	for i, b := range brokers.Up {
		asking.Go(func() {
			texts[i] = groupNotice(AskOperation(ctx, brokers, b, authorizer.DescribeGroupSources, struct{}{}))
		})
	}
	asking.Wait()
	where := map[string][]string{}
	for i, text := range texts {
		if text != "" {
			where[text] = append(where[text], fmt.Sprint("broker ", brokers.Up[i].NodeID))
		}
	}
	for _, text := range lists.SortedKeys(where) {
		notices = append(notices, fmt.Sprintf("%s (%s)", text, Abridge(where[text])))
	}
	return notices
}

// groupNotice is empty for a broker that reads the groups of every OAuth token.
func groupNotice(sources authorizer.GroupSources, err error) string {
	const key = "sasl.oauthbearer.groups.claim.name"
	switch {
	case errors.Is(err, errNoAccessRequest):
		return "ACLs for Group:NAME match nobody in kbroker before 0.8.0, or in Apache Kafka without a plug-in"
	case err != nil:
		return fmt.Sprintf("cannot tell whether ACLs for Group:NAME match anybody: %v", err)
	case len(sources.Reading) == 0:
		return "ACLs for Group:NAME match nobody until a listener with OAUTHBEARER has " + key
	case sources.Obstacle != "":
		return "ACLs for Group:NAME match nobody yet, because " + sources.Obstacle
	case len(sources.Ignoring) > 0:
		return fmt.Sprintf("ACLs for Group:NAME match nobody at listener %s, which accepts OAuth tokens without %s", strings.Join(sources.Ignoring, " or "), key)
	}
	return ""
}
