package nodeauth

import (
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/kbroker/kbroker/config"
	"github.com/kbroker/kbroker/internal/base/identity"
	"github.com/kbroker/kbroker/internal/base/logging"
	"github.com/kbroker/kbroker/internal/base/model"
	"github.com/kbroker/kbroker/internal/metadata"
	"github.com/kbroker/kbroker/internal/security/auth/oauth"
	"github.com/kbroker/kbroker/internal/security/auth/sasl"
	"github.com/kbroker/kbroker/internal/security/authorizer"
)

// loginNotice is how long health mentions a doubtful login.
const loginNotice = 24 * time.Hour

// Tokens admits the owners of valid OAuth tokens, and reports what is unsafe or ineffective about their names and groups. It is safe
// for concurrent use.
type Tokens struct {
	cfg            *config.Config
	image          func() *metadata.Image
	offered        func(listener string) []sasl.Mechanism
	log            *zap.Logger
	lastUnverified atomic.Pointer[time.Time]
	lastUnreadable atomic.Pointer[time.Time]
	principals     principalCache
	history        *claimHistory
}

func newTokens(cfg *config.Config, image func() *metadata.Image, offered func(string) []sasl.Mechanism, log *zap.Logger) *Tokens {
	return &Tokens{cfg: cfg, image: image, offered: offered, log: logging.Limit(log, time.Minute, 10), history: newClaimHistory()}
}

func (t *Tokens) admit(listener string, id *sasl.Identity, origin oauth.Origin) error {
	err := origin.GroupsError
	switch {
	case slices.Contains(t.cfg.Node.ControllerListeners, listener):
		// A controller's listener forwards nothing, and must admit the other nodes before it has any metadata.
	case err != nil:
		err = t.admitUnreadableGroups(id, err)
	default:
		t.noteClaims(id, origin)
		err = t.admitGroups(id)
	}
	if err != nil {
		return err
	}
	if id.UnverifiedEmail {
		t.lastUnverified.Store(new(time.Now()))
		t.log.Warn("a user is named by an email address that the provider has not verified", zap.String("user", id.User), zap.String("listener", listener))
	}
	return nil
}

func (t *Tokens) aclsApplyTo(user string) bool {
	superUsers := config.SplitSuperUsers(t.cfg.Authorization.SuperUsers)
	return t.cfg.Authorization.Class != "" && !slices.Contains(superUsers, identity.User(user).String())
}

func (t *Tokens) noteClaims(id *sasl.Identity, origin oauth.Origin) {
	if !t.aclsApplyTo(id.User) {
		if origin.HasGroupsClaim { // A super user escapes no DENY, but can show that the provider sends the claim.
			t.history.noteLogin(oauth.Origin{GroupsClaim: origin.GroupsClaim, HasGroupsClaim: true}, false)
		}
		return
	}
	groups := id.Groups.Names()
	hasList := len(groups) == 1 && t.principals.of(t.image()).looksLikeList(groups[0])
	if hasList {
		t.log.Warn("a token's only group looks like a list, but counts as one name", zap.String("user", id.User), zap.Stringer("groups", id.Groups))
	}
	t.history.noteLogin(origin, hasList)
}

// admitGroups drops the groups of a login while another node could ignore them in a forwarded request. The user then has the same
// permissions as before the claim was configured. It refuses the login instead if that would lose a DENY.
func (t *Tokens) admitGroups(id *sasl.Identity) error {
	if id.Groups == nil {
		return nil
	}
	img := t.image()
	obstacle := img.RequireGroupACLs()
	if obstacle != nil && t.aclsApplyTo(id.User) {
		if t.principals.of(img).deniesAny(id.Groups.Names()) {
			return fmt.Errorf("a DENY names one of the token's groups, but %w, or remove sasl.oauthbearer.groups.claim.name", obstacle)
		}
		t.history.noteDroppedGroups(id.Expires)
	}
	if obstacle != nil {
		id.Groups = nil
	}
	return nil
}

// admitUnreadableGroups admits a token without its groups while they would be dropped anyway, and no DENY could name one of them.
// Microsoft Entra, for example, leaves the list out above 200 groups.
func (t *Tokens) admitUnreadableGroups(id *sasl.Identity, reason error) error {
	img := t.image()
	mayLoseDeny := t.aclsApplyTo(id.User) && len(t.principals.of(img).deniedGroups) > 0
	if mayLoseDeny || img.RequireGroupACLs() == nil {
		return reason
	}
	t.log.Warn("a token will be refused once the cluster uses groups", zap.Error(reason))
	t.lastUnreadable.Store(new(time.Now()))
	if t.aclsApplyTo(id.User) {
		t.history.noteDroppedGroups(id.Expires)
	}
	return nil
}

// GroupSources tells which of the broker's listeners read groups.
func (t *Tokens) GroupSources() (sources authorizer.GroupSources) {
	for _, l := range t.cfg.Node.Listeners {
		if slices.Contains(t.cfg.Node.ControllerListeners, l.Name) {
			continue
		}
		for _, m := range t.offered(l.Name) {
			switch {
			case m.ReadsGroups:
				sources.Reading = append(sources.Reading, l.Name)
			case m.Name == oauth.Name:
				sources.Ignoring = append(sources.Ignoring, l.Name)
			}
		}
	}
	if err := t.image().RequireGroupACLs(); err != nil {
		sources.Obstacle = err.Error()
	}
	return sources
}

// Problems warns if an unverified address has recently been used as a name, or the groups of a token could not be read.
func (t *Tokens) Problems() (problems []model.Problem) {
	isRecent := func(last *time.Time) bool { return last != nil && time.Since(*last) < loginNotice }
	if isRecent(t.lastUnreadable.Load()) {
		problems = append(problems, model.Problem{Code: "groups-claim-not-a-list", Warning: true, Check: "config", Message: fmt.Sprintf(
			"within the last day, broker %d has admitted a token whose groups cannot be read; after the takeover, it refuses "+
				"such tokens; its log has the user and the remedy", t.cfg.Node.ID)})
	}
	if !isRecent(t.lastUnverified.Load()) {
		return problems
	}
	return append(problems, model.Problem{Code: "unverified-email", Warning: true, Check: "config", Message: fmt.Sprintf(
		"node %d has accepted an unverified email address as a user's name within the last day, so people may be able to choose whose ACLs "+
			"they get; its log has the address; if the provider sends email_verified, set sasl.oauthbearer.verified.email.required=true, "+
			"and otherwise name users by another claim", t.cfg.Node.ID)})
}

// ACLProblems warns of ACLs that miss people whom they are meant for at this broker. It may read all ACLs.
func (t *Tokens) ACLProblems() (problems []model.Problem) {
	if t.cfg.Authorization.Class == "" {
		return nil
	}
	named := t.principals.of(t.image())
	if len(named.groups) > 0 {
		problems = t.groupProblems(named)
	}
	if named.deniesUsers {
		problems = append(problems, t.history.nameProblems(t.cfg.Node.ID)...)
	}
	if named.deniedPattern != "" {
		problems = append(problems, model.Problem{Code: "deny-principal-not-a-pattern", Warning: true, Check: "config", Message: fmt.Sprintf(
			"a DENY for %.256q matches only exactly that name, because the only wildcard is User:*; deny each user or a group instead",
			named.deniedPattern)})
	}
	return problems
}

func (t *Tokens) groupProblems(named *aclPrincipals) []model.Problem {
	const ignored = "the cluster has ACLs for Group:NAME, which neither allow nor deny anything at broker %d"
	sources := t.GroupSources()
	switch {
	case len(sources.Reading) == 0:
		return []model.Problem{{Code: "group-acls-ignored", Warning: true, Check: "config", Message: fmt.Sprintf(
			ignored+"; set sasl.oauthbearer.groups.claim.name for a listener with OAUTHBEARER, or delete them", t.cfg.Node.ID)}}
	case sources.Obstacle == "":
		return t.history.groupProblems(t.cfg.Node.ID)
	case len(named.deniedGroups) > 0:
		return []model.Problem{{Code: "group-logins-refused", Warning: true, Check: "config", Message: fmt.Sprintf(
			"broker %d refuses OAuth tokens with a group that a DENY names, and ignores the groups of all others, because %s",
			t.cfg.Node.ID, sources.Obstacle)}}
	}
	return []model.Problem{{Code: "group-acls-ignored", Warning: true, Check: "config", Message: fmt.Sprintf(
		ignored+", because %s", t.cfg.Node.ID, sources.Obstacle)}}
}
