package rest

import (
	"github.com/kbroker/kbroker/internal/schema/registry"
	"github.com/kbroker/kbroker/internal/schema/state"
)

// change makes a change to the subject of the path.
func (c *call) change(change state.Change) (state.Result, error) {
	change.Scope = c.subject()
	return c.backend.Change(c.ctx, c.who, &change)
}

func (c *call) register() (any, error) {
	var r struct {
		state.SchemaRequest
		SchemaTagsToAdd, SchemaTagsToRemove []struct{}
	}
	if err := c.decode(&r); err != nil {
		return nil, err
	}
	if len(r.SchemaTagsToAdd)+len(r.SchemaTagsToRemove) > 0 {
		return nil, state.Errorf(state.InvalidSchema, "This registry does not edit tags. Write them into the schema or its metadata.")
	}
	result, err := c.change(state.Change{
		Action: state.RegisterSchema, Schema: &r.SchemaRequest, Normalize: c.flag("normalize"), Force: c.flag("force"),
	})
	if err != nil {
		return nil, err
	}
	if !result.HasContract {
		return schemaBody{ID: result.ID, Version: result.Versions[0], GUID: result.GUID}, nil
	}
	// The registry may have added rules, such as encryption, which the client must carry out.
	return c.one(registry.Immutable, func(v state.View) (*state.Version, error) {
		return v.Version(c.subject(), result.Versions[0], state.LiveOrDeleted)
	})
}

func (c *call) deleteSubject() (any, error) {
	result, err := c.change(state.Change{Action: state.DeleteSubject, Permanent: c.flag("permanent")})
	return result.Versions, err
}

func (c *call) deleteVersion() (any, error) {
	number, err := c.version()
	if err != nil {
		return nil, err
	}
	result, err := c.change(state.Change{Action: state.DeleteVersion, Version: number, Permanent: c.flag("permanent")})
	if err != nil {
		return nil, err
	}
	return result.Versions[0], nil
}

func (c *call) setConfig() (any, error) {
	var request state.Config
	if err := c.decode(&request); err != nil {
		return nil, err
	}
	result, err := c.change(state.Change{Action: state.SetConfig, Config: request})
	return result.Config, err
}

func (c *call) deleteConfig() (any, error) {
	result, err := c.change(state.Change{Action: state.DeleteConfig})
	return result.Config, err
}

func (c *call) setMode() (any, error) {
	var request modeBody
	if err := c.decode(&request); err != nil {
		return nil, err
	}
	result, err := c.change(state.Change{Action: state.SetMode, Mode: request.Mode, Force: c.flag("force")})
	return modeBody{result.Mode}, err
}

func (c *call) deleteMode() (any, error) {
	result, err := c.change(state.Change{Action: state.DeleteMode})
	return modeBody{result.Mode}, err
}

func (c *call) deleteContext() (_ any, err error) {
	if c.context, err = state.ParseContext(c.value("{context}")); err == nil {
		_, err = c.change(state.Change{Action: state.DeleteContext})
	}
	return nil, err
}
