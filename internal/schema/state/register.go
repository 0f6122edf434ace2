package state

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/kbroker/kbroker/internal/base/lists"
	"github.com/kbroker/kbroker/internal/schema/format"
	"github.com/kbroker/kbroker/internal/schema/jsontree"
)

// maxReasons bounds the reasons of one incompatibility, over all versions.
const maxReasons = 50

// SchemaRequest is the body of a request that registers, looks up or checks a schema.
type SchemaRequest struct {
	Schema     string             `json:"schema"`
	Type       string             `json:"schemaType,omitempty"`
	References []format.Reference `json:"references,omitempty"`
	Metadata   json.RawMessage    `json:"metadata,omitempty"`
	RuleSet    json.RawMessage    `json:"ruleSet,omitempty"`
	// ID and Version count only if they are positive.
	ID      int32 `json:"id,omitempty"`
	Version int32 `json:"version,omitempty"`
}

// candidate is the schema of a request, as it would be stored under a subject.
type candidate struct {
	*Schema
	subject, context string
	options          options
	// ownContract is set if the request has metadata or rules. Otherwise it matches versions with any.
	ownContract bool
	parsed      *format.Schema
}

// newCandidate completes a request with what the subject and its configuration add. It parses nothing.
func (v View) newCandidate(subject string, r *SchemaRequest, normalize bool) (*candidate, error) {
	kind, err := format.ParseType(r.Type)
	if err != nil {
		return nil, errInvalid(err)
	}
	metadata, rules := orNil(r.Metadata), orNil(r.RuleSet)
	if err := v.chargeContracts(subject, metadata, rules); err != nil {
		return nil, err
	}
	if err := checkContract(metadata, rules); err != nil {
		return nil, err
	}
	c := &candidate{
		Schema:  &Schema{Source: format.Source{Type: kind, Text: r.Schema}, Metadata: metadata, RuleSet: rules},
		subject: subject, context: ContextOf(subject), options: v.options(subject), ownContract: metadata != nil || rules != nil,
	}
	c.options.Normalize = c.options.Normalize || normalize
	if c.References, err = v.checkReferences(c.context, r.References); err != nil {
		return nil, err
	}
	if r.ID > 0 {
		return c, nil // an imported schema stays as its source has it
	}
	if previous := v.newest(subject, Live); previous != nil {
		if r.Schema == "" && c.ownContract {
			c.Source = previous.Source // the request changes only the contract
		}
		if metadata == nil {
			metadata = inherited(previous.Metadata)
		}
		if rules == nil {
			rules = previous.RuleSet
		}
	}
	c.Metadata = merge(c.options.DefaultMetadata, metadata, c.options.OverrideMetadata)
	c.RuleSet = merge(c.options.DefaultRuleSet, rules, c.options.OverrideRuleSet)
	return c, nil
}

// chargeContracts charges for the metadata and rules that a request decodes: its own, those of the configuration, and those of one
// stored version at a time.
func (v View) chargeContracts(subject string, metadata, rules []byte) error {
	cost := func(raw []byte) int64 {
		if len(raw) == 0 || raw[0] != '{' {
			return 0 // most requests then need no memory, and never wait
		}
		return 4 * jsontree.Cost(raw)
	}
	var stored int64
	for _, version := range v.versions(subject, LiveOrDeleted) {
		stored = max(stored, cost(version.Metadata)+cost(version.RuleSet))
	}
	for _, setting := range v.effectiveConfig(subject) {
		stored += cost(setting)
	}
	return v.Memory.Charge(stored + cost(metadata) + cost(rules))
}

// checkReferences replaces Latest with a number. A reference would reveal its target, so the caller must be allowed to read that.
func (v View) checkReferences(context string, references []format.Reference) (checked []format.Reference, err error) {
	if len(references) > format.MaxReferences {
		return nil, Errorf(TooLarge, "The schema has %d references, more than the limit of %d.", len(references), format.MaxReferences)
	}
	for _, r := range references {
		subject := Qualify(context, r.Subject)
		if r.Name == "" || r.Subject == "" {
			return nil, Errorf(InvalidSchema, "Every reference needs a name, a subject and a version.")
		}
		if err := v.requireRead(subject); err != nil {
			return nil, err
		}
		if latest := v.newest(subject, Live); latest != nil && r.Version == Latest {
			r.Version = latest.Number
		}
		checked = append(checked, r)
	}
	return checked, nil
}

func errInvalid(cause error) error {
	if errors.Is(cause, format.ErrTooLarge) {
		return Errorf(TooLarge, "The schema is too large: %v.", cause)
	}
	return Errorf(InvalidSchema, "The schema is invalid: %v.", cause)
}

func (v View) parseCandidate(c *candidate) (err error) {
	if c.parsed != nil {
		return nil
	}
	if strings.TrimSpace(c.Text) == "" {
		return Errorf(InvalidSchema, `The request has no schema. Send its text as a JSON string in the field "schema".`)
	}
	if c.parsed, err = v.parse(v.Memory, c.context, c.Source); err != nil {
		return errInvalid(err)
	}
	return nil
}

// match returns the version of the subject that is most like the candidate, and of those the newest, or nil. The text is tried first,
// so that a client finds its version even if only the registry that has stored it could parse it.
func (v View) match(ctx context.Context, c *candidate, f Filter) (*Version, error) {
	versions := slices.DeleteFunc(v.versions(c.subject, f), func(version *Version) bool {
		return version.Type != c.Type || !sameReferences(c.context, version.References, c.References) || c.ownContract && !version.sameContract(c.Schema)
	})
	slices.Reverse(versions)
	if i := slices.IndexFunc(versions, func(version *Version) bool { return version.Text == c.Text }); i >= 0 {
		return versions[i], nil
	}
	if err := v.parseCandidate(c); err != nil || len(versions) == 0 {
		return nil, err
	}
	own, best := c.parsed.Identity(), format.Different
	if c.RuleSet != nil {
		best = format.Stripped // rules, such as encryption, find their fields by options
	}
	var closest *Version
	for i := 0; i < len(versions) && best < format.Identical; i++ {
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		if stored, err := v.identityOf(versions[i]); err == nil {
			if likeness := own.Like(stored, c.options.Normalize); likeness > best {
				closest, best = versions[i], likeness
			}
		}
	}
	return closest, nil
}

// Lookup returns the version under which a subject has a schema.
func (v View) Lookup(ctx context.Context, name string, r *SchemaRequest, normalize bool, f Filter) (*Version, error) {
	subject, err := v.readable(name)
	if err != nil {
		return nil, err
	}
	if v.newest(subject, f) == nil {
		return nil, errNoSubject(subject)
	}
	c, err := v.newCandidate(subject, r, normalize)
	if err != nil {
		return nil, err
	}
	found, err := v.match(ctx, c, f)
	if err == nil && found == nil {
		err = Errorf(SchemaNotFound, "Subject %.300q does not have this schema.", subject)
	}
	return found, err
}

// Check returns the reasons why a schema is incompatible with one version of a subject. With number 0 it checks the versions
// that a registration would check.
func (v View) Check(ctx context.Context, name string, number int32, r *SchemaRequest, normalize bool) ([]string, error) {
	subject, err := v.readable(name)
	if err != nil {
		return nil, err
	}
	versions := v.versions(subject, Live)
	if number != 0 && (number != Latest || len(versions) > 0) { // the first version is compatible with the latest of none
		only, err := v.find(subject, number, Live)
		if err != nil {
			return nil, err
		}
		versions = []*Version{only}
	}
	c, err := v.newCandidate(subject, r, normalize)
	if err != nil {
		return nil, err
	}
	if err := v.parseCandidate(c); err != nil {
		return nil, err
	}
	if err := v.checkFlaws(c); err != nil {
		if stored, _ := v.match(ctx, c, Live); stored == nil { // its only error is that of ctx
			return nil, err
		}
	}
	return v.incompatibilities(ctx, c, versions)
}

// incompatibilities checks a parsed candidate against versions, the newest first, as far as the level asks.
func (v View) incompatibilities(ctx context.Context, c *candidate, versions []*Version) (reasons []string, err error) {
	direction, transitive := strings.CutSuffix(strings.ToUpper(c.options.Level), "_TRANSITIVE")
	if direction == "NONE" {
		return nil, nil
	}
	groupOf := func(s *Schema) string { return decodeLeniently[schemaMetadata](s.Metadata).Properties[c.options.Group] }
	group := groupOf(c.Schema)
	for _, old := range slices.Backward(versions) {
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		if c.options.Group != "" && group != "" && groupOf(old.Schema) != group {
			continue
		}
		reasons = append(reasons, v.compare(c, old, direction)...)
		if !transitive || len(reasons) >= maxReasons {
			break
		}
	}
	return reasons, nil
}

// compare treats an unknown direction as FULL.
func (v View) compare(c *candidate, old *Version, direction string) (reasons []string) {
	account := v.Memory.Part()
	defer account.Close()
	parsed, err := v.Parse(account, old)
	if err != nil {
		return []string{fmt.Sprintf("version %d cannot be parsed, so only the level NONE accepts a successor: %v", old.Number, err)}
	}
	if direction != "FORWARD" {
		for _, reason := range c.check(c.parsed, parsed) {
			reasons = append(reasons, fmt.Sprintf("the new schema (reader) cannot read version %d (writer): %s", old.Number, reason))
		}
	}
	if direction != "BACKWARD" {
		for _, reason := range c.check(parsed, c.parsed) {
			reasons = append(reasons, fmt.Sprintf("version %d (reader) cannot read the new schema (writer): %s", old.Number, reason))
		}
	}
	return reasons
}

// check applies compatibilityPolicy, and names it if that would help.
func (c *candidate) check(reader, writer *format.Schema) []string {
	reasons := format.Check(reader, writer)
	if len(reasons) == 0 || c.Type != format.JSON {
		return reasons
	}
	remaining := format.CheckLeniently(reader, writer)
	if strings.EqualFold(c.options.Policy, lenientPolicy) {
		return remaining
	}
	if len(remaining) == 0 {
		reasons[len(reasons)-1] += " (the compatibilityPolicy LENIENT allows this)"
	}
	return reasons
}

func (v View) register(ctx context.Context, change *Change) (*Plan, error) {
	subject, r := v.resolveAlias(change.Scope), change.Schema
	if err := cmp.Or(v.require(Write, subject), checkSubject(subject), v.checkWritable(subject)); err != nil {
		return nil, err
	}
	c, err := v.newCandidate(subject, r, change.Normalize)
	if err != nil {
		return nil, err
	}
	importing := v.effectiveMode(subject) == Import
	if importing && r.ID > 0 {
		return v.importVersion(c, r.ID, r.Version, change.Force)
	}
	switch same, err := v.match(ctx, c, Live); {
	case err != nil:
		return nil, err
	case same != nil && r.ID > 0 && r.ID != same.ID:
		return nil, Errorf(WrongID, "The schema has id %d as %v, not id %d.", same.ID, same, r.ID)
	case same != nil && (r.Version <= 0 || r.Version == same.Number):
		return &Plan{version: same}, nil
	case importing:
		return nil, Errorf(NotPermitted, "%s is in mode IMPORT, so the request needs an id.", describeScope(subject))
	case r.ID > 0:
		return nil, Errorf(NotPermitted, "%s takes an id from the request only in mode IMPORT.", describeScope(subject))
	}
	number, err := v.nextNumber(subject)
	if err != nil {
		return nil, err
	}
	if r.Version > 0 && r.Version != number {
		return nil, Errorf(InvalidSchema, "The next version of subject %q is %d, not %d.", subject, number, r.Version)
	}
	if err := v.checkNew(ctx, c); err != nil {
		return nil, err
	}
	return v.planVersion(ctx, c, number)
}

func (s *State) nextNumber(subject string) (int32, error) {
	last := s.lastUnreadable(subject)
	if newest := s.newest(subject, LiveOrDeleted); newest != nil {
		last = max(last, newest.Number)
	}
	if last == math.MaxInt32 {
		return 0, Errorf(InvalidVersion, "Subject %q has used the highest possible version.", subject)
	}
	return last + 1, nil
}

// checkFlaws applies validateNewSchemas to a parsed candidate.
func (v View) checkFlaws(c *candidate) error {
	strictness := format.Customary
	if validate := c.options.Validate; validate != nil && !*validate {
		return nil
	} else if validate != nil {
		strictness = format.Strict
	}
	account := v.Memory.Part()
	defer account.Close()
	err := c.parsed.Admit(strictness, func() (parsed *format.Schema) {
		if previous := v.newest(c.subject, Live); previous != nil {
			parsed, _ = v.Parse(account, previous) // one that cannot be parsed excuses nothing
		}
		return parsed
	})
	if err != nil {
		return errInvalid(fmt.Errorf("%w. To accept it anyway, set validateNewSchemas to false in the subject's configuration", err))
	}
	return nil
}

// checkNew makes the checks that only a new version has to pass.
func (v View) checkNew(ctx context.Context, c *candidate) error {
	if err := v.parseCandidate(c); err != nil {
		return err
	}
	if err := v.checkFlaws(c); err != nil {
		return err
	}
	for _, r := range c.References {
		if target := v.version(Qualify(c.context, r.Subject), r.Version); target != nil && target.Deleted {
			return Errorf(InvalidSchema, "The schema refers to %v, which is deleted.", target)
		}
	}
	reasons, err := v.incompatibilities(ctx, c, v.versions(c.subject, Live))
	if len(reasons) > 0 {
		return Errorf(Incompatible, "The schema is incompatible with subject %q, whose level is %s: %s.",
			c.subject, c.options.Level, strings.Join(reasons, "; "))
	}
	return err
}

// planVersion gives a candidate the id that its schema has already, if any. A soft-deleted version of it is replaced.
func (v View) planVersion(ctx context.Context, c *candidate, number int32) (*Plan, error) {
	c.ownContract = true // from here on only the same contract may share an id
	deleted, err := v.match(ctx, c, OnlyDeleted)
	if err != nil {
		return nil, err
	}
	c.Text = c.parsed.Text(c.options.Normalize)
	if len(c.Text) > format.MaxBytes {
		return nil, Errorf(TooLarge, "The canonical form of the schema has %d bytes, more than the limit of %d.", len(c.Text), format.MaxBytes)
	}
	if c.options.Normalize {
		c.References = lists.SortedFunc(slices.Values(c.References), compareReferences)
	}
	c.GUID = c.computeGUID()
	version := &Version{Subject: c.subject, Number: number, Schema: c.Schema}
	p := &Plan{version: version, writesVersion: true}
	if twin := cmp.Or(deleted, v.twinOf(c)); twin != nil && v.conflictOf(twin) == nil {
		version.ID, version.Schema = twin.ID, twin.Schema
	}
	if deleted != nil && deleted.ID == version.ID && firstOf(v.referrersOf(c.subject, deleted.Number, deleted.Number)) == nil {
		p.records = v.tombstones(deleted.key())
	}
	return p, nil
}

// twinOf returns a version of any subject in the context that has the candidate's schema, or nil.
func (s *State) twinOf(c *candidate) *Version {
	for v := range s.versionsOfGUID(c.GUID) {
		if v.Context() == c.context && v.sameSource(c.Schema) && v.sameContract(c.Schema) {
			return v
		}
	}
	return nil
}

// importVersion stores a schema under the id and the number that it has in another registry. Ids concern all subjects, so it needs
// a permission on the cluster.
func (v View) importVersion(c *candidate, id, number int32, force bool) (*Plan, error) {
	if err := v.require(Alter, ""); err != nil {
		return nil, err
	}
	switch err := v.parseCandidate(c); {
	case err == nil:
	case CodeOf(err) != InvalidSchema || strings.TrimSpace(c.Text) == "":
		return nil, err
	case !force:
		return nil, Errorf(InvalidSchema, "%v Add force=true to import the text as it is.", err)
	}
	if c.parsed != nil && c.Type == format.Protobuf && !strings.ContainsAny(c.Text, " ;\n") {
		c.Text = c.parsed.Text(false) // it is a descriptor, which clients that read text could not parse
	}
	c.GUID = c.computeGUID()
	next := &Version{Subject: c.subject, Number: number, ID: id, Schema: c.Schema}
	if other := firstOf(v.versionsOfID(c.context, id)); other != nil {
		if !v.sameMeaning(next, other) || !other.sameContract(c.Schema) {
			return nil, Errorf(NotPermitted, "Id %d stands for another schema, as %v.", id, other)
		}
		next.Schema = other.Schema
	} else if err := v.checkUnusedID(c.context, id); err != nil && !force {
		return nil, err
	}
	if number <= 0 {
		if own := v.usesID(c.subject, id); own != nil && !own.Deleted {
			return &Plan{version: own}, nil
		}
		var err error
		if next.Number, err = v.nextNumber(c.subject); err != nil {
			return nil, err
		}
	}
	switch old := v.version(c.subject, next.Number); {
	case old != nil && old.ID != id:
		return nil, Errorf(NotPermitted, "Version %d exists with id %d. Delete it permanently first.", old.Number, old.ID)
	case old != nil && !old.Deleted:
		return &Plan{version: old}, nil
	}
	return &Plan{version: next, writesVersion: true, imported: true}, nil
}

// FewIDsLeft is the id above which a context is about to run out of them.
const FewIDsLeft = math.MaxInt32 - 1_000_000

// checkUnusedID refuses to import an id that has no schema now, if that could do harm which cannot be undone.
func (v View) checkUnusedID(context string, id int32) error {
	switch {
	case v.HighestDeleted != nil && id <= v.HighestDeleted(context):
		return Errorf(NotPermitted, "Id %d may have belonged to a schema that was deleted permanently, whose records would be "+
			"decoded with this one. Add force=true to import it anyway.", id)
	case id > FewIDsLeft:
		return Errorf(NotPermitted, "New ids continue after the highest one, so id %d would leave %d for this context, for good. "+
			"Add force=true to import it anyway.", id, math.MaxInt32-id)
	}
	return nil
}
