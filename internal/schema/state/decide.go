package state

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
)

// Action names a kind of change. The names appear in the audit log.
type Action string

// The actions.
const (
	RegisterSchema Action = "RegisterSchema"
	DeleteVersion  Action = "DeleteSchemaVersion"
	DeleteSubject  Action = "DeleteSubject"
	SetConfig      Action = "SetSchemaConfig"
	DeleteConfig   Action = "DeleteSchemaConfig"
	SetMode        Action = "SetSchemaMode"
	DeleteMode     Action = "DeleteSchemaMode"
	DeleteContext  Action = "DeleteSchemaContext"
	// Repair writes only the tombstones that every change begins with.
	Repair Action = "RepairSchemas"
)

// Change is a request to change the state. Brokers forward it as JSON.
type Change struct {
	Action Action `json:"action"`
	// Scope is a subject, or for settings and DeleteContext a context.
	Scope     string         `json:"scope"`
	Schema    *SchemaRequest `json:"schema,omitempty"`
	Normalize bool           `json:"normalize,omitempty"`
	Version   int32          `json:"version,omitempty"`
	Permanent bool           `json:"permanent,omitempty"`
	Config    Config         `json:"config,omitempty"`
	Mode      Mode           `json:"mode,omitempty"`
	// Force allows the mode IMPORT for a scope that has versions, and the import of a doubtful id or text.
	Force bool `json:"force,omitempty"`
}

// Repeatable reports whether making the change twice has the effect and the result of making it once.
func (c *Change) Repeatable() bool {
	return c.Action == RegisterSchema || c.Action == SetConfig || c.Action == SetMode
}

// Result is what a change has done. Brokers return it as JSON.
type Result struct {
	// Subject is the scope of the change, after aliases.
	Subject string `json:"subject"`
	// Versions were registered or deleted.
	Versions []int32 `json:"versions,omitempty"`
	ID       int32   `json:"id,omitempty"`
	GUID     string  `json:"guid,omitempty"`
	// HasContract is set if the registered version has metadata or rules, which its client must learn of.
	HasContract bool `json:"hasContract,omitempty"`
	// Config and Mode were set or deleted.
	Config Config `json:"config,omitempty"`
	Mode   Mode   `json:"mode,omitempty"`
}

// Result returns the result of a registration that has led to the version.
func (v *Version) Result() Result {
	return Result{
		Subject: v.Subject, Versions: []int32{v.Number}, ID: v.ID, GUID: v.GUID.String(), HasContract: v.Metadata != nil || v.RuleSet != nil,
	}
}

// Plan is a change that was accepted.
type Plan struct {
	// version is the result of a registration. It has no id yet if its schema is new.
	version                 *Version
	writesVersion, imported bool
	// repairs precede the version's record, and records follow it.
	repairs, records []Record
	result           Result
	// Context is where the change happens, and UsedID the highest id that must be reserved there before the records are written.
	Context string
	UsedID  int32
	// DeletedID is the highest id that loses its last version, or 0.
	DeletedID int32
	// Grows is set if the state needs more memory afterwards.
	Grows bool
}

// NeedsID reports whether Finish needs an id that was never used in the context.
func (p *Plan) NeedsID() bool { return p.writesVersion && p.version.ID == 0 }

// Writes reports whether the plan has any records.
func (p *Plan) Writes() bool { return p.writesVersion || len(p.repairs)+len(p.records) > 0 }

// Finish returns the records to append, in order, and the result. Every prefix of the records leaves a valid state. The id counts only
// with NeedsID.
func (p *Plan) Finish(id int32) ([]Record, Result) {
	if p.version == nil {
		return slices.Concat(p.repairs, p.records), p.result
	}
	v := *p.version
	var own []Record
	if p.writesVersion {
		v.ID = cmp.Or(v.ID, id)
		own = append(own, v.record())
	}
	return slices.Concat(p.repairs, own, p.records), v.Result()
}

// Decide checks a change against the state and the caller's permissions. An error is an *Error, or that of ctx.
func (v View) Decide(ctx context.Context, c *Change) (*Plan, error) {
	p, err := v.plan(ctx, c)
	if err != nil {
		return nil, err
	}
	p.Context = ContextOf(p.result.Subject)
	if p.version != nil {
		p.Context = p.version.Context()
	}
	p.UsedID = v.HighestID(p.Context)
	if p.imported {
		p.UsedID = max(p.UsedID, p.version.ID)
	}
	if p.Writes() || c.Action == Repair {
		p.repairs = v.repairs()
	}
	if _, known := v.contexts.Get(p.Context); p.writesVersion && !known && p.Context != DefaultContext {
		p.records = append(p.records, key{Type: typeContext, Context: p.Context}.record(contextValue{"default", p.Context}))
	}
	if c.Permanent {
		p.DeletedID = v.highestLostID(p.result.Subject, p.result.Versions)
	}
	p.Grows = p.writesVersion || c.Action == SetConfig || c.Action == SetMode
	return p, nil
}

// highestLostID returns the highest id that only these versions of a subject have, or 0. Their numbers are in order.
func (s *State) highestLostID(subject string, numbers []int32) (highest int32) {
	for _, number := range numbers {
		id := s.version(subject, number).ID
		for other := range s.versionsOfID(ContextOf(subject), id) {
			if _, deleted := slices.BinarySearch(numbers, other.Number); !deleted || other.Subject != subject {
				id = 0
				break
			}
		}
		highest = max(highest, id)
	}
	return highest
}

func (v View) plan(ctx context.Context, c *Change) (*Plan, error) {
	switch c.Action {
	case RegisterSchema:
		if c.Schema != nil {
			return v.register(ctx, c)
		}
	case DeleteVersion:
		return v.deleteVersion(v.resolveAlias(c.Scope), c.Version, c.Permanent)
	case DeleteSubject:
		return v.deleteSubject(v.resolveAlias(c.Scope), c.Permanent)
	case SetConfig:
		return v.setConfig(c.Scope, c.Config)
	case DeleteConfig:
		return v.deleteConfig(c.Scope)
	case SetMode:
		return v.setMode(c.Scope, Mode(strings.ToUpper(string(c.Mode))), c.Force)
	case DeleteMode:
		return v.deleteMode(c.Scope)
	case DeleteContext:
		return v.deleteContext(ContextOf(c.Scope))
	case Repair:
		return &Plan{}, nil
	}
	return nil, Errorf(BadRequest, "The change %.100q is unknown or incomplete.", c.Action)
}

// NeedsRepair reports whether compaction could bring back something that another registry has deleted.
func (s *State) NeedsRepair() bool { return s.leftovers.Len() > 0 }

func (s *State) repairs() (records []Record) {
	for _, spellings := range s.leftovers.Scan {
		for _, spelling := range spellings {
			records = append(records, Record{Key: []byte(spelling)})
		}
	}
	return records
}

// tombstones deletes an existing key in each of its spellings. Compaction would otherwise bring one of them back (state.S2).
func (s *State) tombstones(k key) (records []Record) {
	spellings, ok := s.spellings.Get(k.String())
	if !ok {
		spellings = []string{k.String()}
	}
	for _, spelling := range spellings {
		records = append(records, Record{Key: []byte(spelling)})
	}
	return records
}

// dropSettings deletes the configuration and the mode of a subject.
func (s *State) dropSettings(subject string) (records []Record) {
	if _, ok := s.configs.Get(subject); ok {
		records = s.tombstones(key{Type: typeConfig, Subject: subject})
	}
	if _, ok := s.modes.Get(subject); ok {
		records = append(records, s.tombstones(key{Type: typeMode, Subject: subject})...)
	}
	return records
}

// checkUnreferenced enforces state.S5. A soft deletion is held back only by versions that are not deleted themselves.
func (v View) checkUnreferenced(target *Version, permanent, wholeSubject bool) error {
	for from := range v.referrersOf(target.Subject, target.Number, target.Number) {
		if from.Deleted && !permanent || wholeSubject && from.Subject == target.Subject {
			continue
		}
		who, how := "another subject", ""
		if v.mayList(from.Subject) {
			who = from.String()
		}
		if permanent {
			how = " permanently"
		}
		return Errorf(Referenced, "The schema with id %d (%s) refers to %v. Delete it%s first.", from.ID, who, target, how)
	}
	return nil
}

func (v View) checkDeletion(subject string) error {
	if TopicOf(subject) == "" {
		return errNoSubject(subject)
	}
	return cmp.Or(v.require(Delete, subject), v.checkWritable(subject))
}

func (v View) deleteVersion(subject string, number int32, permanent bool) (*Plan, error) {
	if err := v.checkDeletion(subject); err != nil {
		return nil, err
	}
	among := LiveOrDeleted
	if number == Latest && !permanent {
		among = Live
	}
	target, err := v.find(subject, number, among)
	if err == nil {
		err = v.checkUnreferenced(target, permanent, false)
	}
	switch {
	case err != nil:
		return nil, err
	case permanent && !target.Deleted:
		return nil, Errorf(VersionNotSoftDeleted, "Delete %v without permanent=true first.", target)
	case !permanent && target.Deleted:
		return nil, Errorf(VersionSoftDeleted, "Version %d is deleted already. Add permanent=true to remove it.", target.Number)
	}
	p := &Plan{result: Result{Subject: subject, Versions: []int32{target.Number}, ID: target.ID}}
	remaining := v.versions(subject, LiveOrDeleted)
	if permanent {
		p.records = v.tombstones(target.key())
	} else {
		deleted := *target
		deleted.Deleted = true
		p.records, remaining = []Record{deleted.record()}, v.versions(subject, Live)
	}
	if len(remaining) == 1 {
		p.records = append(p.records, v.dropSettings(subject)...)
	}
	return p, nil
}

func (v View) deleteSubject(subject string, permanent bool) (*Plan, error) {
	if err := v.checkDeletion(subject); err != nil {
		return nil, err
	}
	all, targets := v.versions(subject, LiveOrDeleted), v.versions(subject, Live)
	switch {
	case len(all) == 0:
		return nil, errNoSubject(subject)
	case permanent:
		targets = all
	case len(targets) == 0:
		return nil, Errorf(SubjectSoftDeleted, "Subject %q is deleted already. Add permanent=true to remove it.", subject)
	}
	p := &Plan{result: Result{Subject: subject}}
	for _, target := range slices.Backward(targets) { // a version goes before the older ones that it may refer to
		if err := v.checkUnreferenced(target, permanent, true); err != nil {
			return nil, err
		}
		p.result.Versions = append(p.result.Versions, target.Number)
		if permanent {
			p.records = append(p.records, v.tombstones(target.key())...)
		}
	}
	if permanent && v.newest(subject, Live) != nil {
		return nil, Errorf(SubjectNotSoftDeleted, "Delete subject %q without permanent=true first.", subject)
	}
	slices.Reverse(p.result.Versions)
	if !permanent {
		// The record covers the deleted versions too, because compaction keeps only the newest of its kind (state.S2).
		value := subjectValue{Subject: subject, Version: all[len(all)-1].Number}
		p.records = []Record{key{Type: typeDeleteSubject, Subject: subject}.record(value)}
	}
	p.records = append(p.records, v.dropSettings(subject)...)
	return p, nil
}

func (v View) setConfig(scope string, request Config) (*Plan, error) {
	if err := cmp.Or(v.require(AlterConfigs, scope), checkScope(scope), v.checkWritable(scope)); err != nil {
		return nil, err
	}
	next, err := v.updatedConfig(scope, request)
	if err != nil {
		return nil, err
	}
	value := maps.Clone(next)
	if scope != "" {
		value["subject"] = encode(scope)
	}
	if level, ok := next[levelField]; ok { // the answer names the level as the request does
		next[requestLevelField] = level
		delete(next, levelField)
	}
	return &Plan{records: []Record{key{Type: typeConfig, Subject: scope}.record(value)}, result: Result{Subject: scope, Config: next}}, nil
}

func (v View) deleteConfig(scope string) (*Plan, error) {
	if err := cmp.Or(v.require(AlterConfigs, scope), v.checkWritable(scope)); err != nil {
		return nil, err
	}
	p := &Plan{result: Result{Subject: scope, Config: v.effectiveConfig(scope)}}
	if _, ok := v.configs.Get(scope); ok {
		p.records = v.tombstones(key{Type: typeConfig, Subject: scope})
	} else if scope != "" {
		return nil, Errorf(SubjectNotFound, "%v", errNoConfig(scope))
	}
	return p, nil
}

func (v View) setMode(scope string, mode Mode, force bool) (*Plan, error) {
	if err := cmp.Or(v.require(AlterConfigs, scope), checkScope(scope)); err != nil {
		return nil, err
	}
	if !slices.Contains([]Mode{ReadWrite, ReadOnly, ReadOnlyOverride, Import}, mode) {
		return nil, Errorf(InvalidMode, "%.100q is not a mode. Use READWRITE, READONLY, READONLY_OVERRIDE or IMPORT.", mode)
	}
	if mode == Import && !force && v.effectiveMode(scope) != Import {
		for version := range v.versionsIn(scope) {
			if !version.Deleted {
				return nil, Errorf(NotPermitted, "%s has schemas already. Add force=true to import next to them.", describeScope(scope))
			}
		}
	}
	record := key{Type: typeMode, Subject: scope}.record(subjectValue{Subject: scope, Mode: mode})
	return &Plan{records: []Record{record}, result: Result{Subject: scope, Mode: mode}}, nil
}

func (v View) deleteMode(scope string) (*Plan, error) {
	if err := v.require(AlterConfigs, scope); err != nil {
		return nil, err
	}
	own, ok := v.modes.Get(scope)
	p := &Plan{result: Result{Subject: scope, Mode: cmp.Or(own, v.effectiveMode(scope))}}
	if ok {
		p.records = v.tombstones(key{Type: typeMode, Subject: scope})
	} else if scope != "" {
		return nil, Errorf(SubjectNotFound, "%v", errNoMode(scope))
	}
	return p, nil
}

func (v View) deleteContext(context string) (*Plan, error) {
	scope := join(context, "")
	if err := cmp.Or(v.require(AlterConfigs, ""), v.checkWritable(scope)); err != nil {
		return nil, err
	}
	switch {
	case context == DefaultContext:
		return nil, Errorf(NotPermitted, "The default context cannot be deleted.")
	case v.hasVersions(context):
		return nil, Errorf(ContextNotEmpty, "Context %.300q has subjects. Delete them permanently first.", context)
	}
	p := &Plan{records: v.dropSettings(scope), result: Result{Subject: scope}}
	if _, ok := v.contexts.Get(context); ok {
		p.records = append(p.records, v.tombstones(key{Type: typeContext, Context: context})...)
	}
	return p, nil
}
