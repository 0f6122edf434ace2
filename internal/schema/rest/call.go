package rest

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"mime"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/kbroker/kbroker/internal/base/identity"
	"github.com/kbroker/kbroker/internal/schema/registry"
	"github.com/kbroker/kbroker/internal/schema/state"
)

// call is one request.
type call struct {
	ctx     context.Context
	server  *Server
	backend Backend
	who     identity.Caller
	request *http.Request
	query   url.Values
	// context is the one that the path begins with, or the default one.
	context           string
	pathHasContext    bool
	pattern, segments []string
	// release returns the memory of the body to the budget.
	release func()
}

// value returns the segment of the path that matches a name in braces. It is empty if the route has none.
func (c *call) value(name string) string {
	if i := slices.Index(c.pattern, name); i >= 0 {
		return c.segments[i]
	}
	return ""
}

// subject returns the subject in the path, or else the scope of the whole context.
func (c *call) subject() string { return state.Qualify(c.context, c.value("{subject}")) }

// subjectInAnyContext is subject for the reads of a serializer, which need not know the context that its schemas were copied to.
func (c *call) subjectInAnyContext(v state.View) string {
	if c.pathHasContext || c.subject() != c.value("{subject}") {
		return c.subject()
	}
	return v.Locate(c.subject())
}

// flag reads a boolean in any case, because Python writes True.
func (c *call) flag(name string) bool { return strings.EqualFold(c.query.Get(name), "true") }

func (c *call) filter() state.Filter {
	if c.flag("deleted") {
		return state.LiveOrDeleted
	}
	return state.Live
}

// listFilter is the filter of the lists of subjects and of versions, which also know deletedOnly.
func (c *call) listFilter() state.Filter {
	if c.flag("deletedOnly") {
		return state.OnlyDeleted
	}
	return c.filter()
}

func (c *call) version() (int32, error) {
	text := strings.TrimSpace(c.value("{version}"))
	if strings.EqualFold(text, "latest") || text == "-1" {
		return state.Latest, nil
	}
	number, err := strconv.ParseInt(text, 10, 32)
	if err != nil || number < 1 {
		return 0, state.Errorf(state.InvalidVersion, `%.100q is not a version. Use a number from 1 to 2147483647, or "latest".`, text)
	}
	return int32(number), nil
}

// id returns the id in the path, and the subject that says in which context it counts.
func (c *call) id() (id int32, subject string, err error) {
	number, err := strconv.ParseInt(c.value("{id}"), 10, 32)
	if err != nil {
		return 0, "", state.Errorf(state.SchemaNotFound, "%.100q is not a schema id.", c.value("{id}"))
	}
	return int32(number), state.Qualify(c.context, c.query.Get("subject")), nil
}

func (c *call) guid() (state.GUID, error) {
	guid, ok := state.ParseGUID(c.value("{guid}"))
	if !ok {
		return guid, state.Errorf(state.SchemaNotFound, "%.100q is not a GUID.", c.value("{guid}"))
	}
	return guid, nil
}

// prefix returns the subjectPrefix of a list.
func (c *call) prefix() string { return state.Qualify(c.context, c.query.Get("subjectPrefix")) }

// read returns what fn finds in the state.
func read[T any](c *call, need registry.Freshness, fn func(state.View) (T, error)) (found T, err error) {
	err = c.backend.Read(c.ctx, c.who, need, func(v state.View) (err error) {
		found, err = fn(v)
		return err
	})
	return found, err
}

// page answers with the elements that offset and limit select, each as show makes it.
func page[T any](c *call, all []T, show func(T) any) (any, error) {
	bounds := map[string]int{"offset": 0, "limit": -1}
	for name := range bounds {
		if text := c.query.Get(name); text != "" {
			n, err := strconv.Atoi(text)
			if err != nil {
				return nil, state.Errorf(state.BadRequest, "The parameter %s must be a number.", name)
			}
			bounds[name] = n
		}
	}
	all = all[min(max(0, bounds["offset"]), len(all)):]
	if limit := bounds["limit"]; limit > 0 {
		all = all[:min(limit, len(all))]
	}
	return list{len(all), func(i int) any { return show(all[i]) }}, nil
}

func itself[T any](element T) any { return element }

// decode reads the body. It ignores unknown fields, which newer clients send.
func (c *call) decode(into any) error {
	r := c.request
	kind, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type")) // a malformed one counts as none
	if kind != "" && kind != "application/octet-stream" && !strings.HasSuffix(kind, "json") {
		return state.Errorf(state.WrongMediaType, "Send the header Content-Type: application/json.")
	}
	body, err := c.readBody()
	if err != nil {
		return err
	}
	err = json.Unmarshal(bytes.TrimPrefix(body, []byte("\ufeff")), into)
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok && strings.HasSuffix(wrong.Field, "schema") {
		return state.Errorf(state.InvalidSchema, `The field "schema" must be a string that holds the text of the schema.`)
	}
	if err != nil {
		return state.Errorf(state.BadRequest, "The body is not the JSON object that this path takes: %v.", err)
	}
	return nil
}

// The answers that are not one JSON value.
type (
	// text is written as it is.
	text string
	// list is an array whose elements are made as they are written.
	list struct {
		length int
		at     func(int) any
	}
)

// respond writes an answer or an error, and returns the status. A nil answer has no body.
func respond(w http.ResponseWriter, r *http.Request, answer any, err error) (status int) {
	h := w.Header()
	h.Set("Content-Type", "application/vnd.schemaregistry.v1+json")
	if accept := r.Header.Get("Accept"); strings.Contains(accept, "application/json") && !strings.Contains(accept, "schemaregistry") {
		h.Set("Content-Type", "application/json")
	}
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Cache-Control", "no-store")
	status = http.StatusOK
	if err != nil {
		code := state.CodeOf(err)
		status, answer = code.Status(), state.Error{Code: code, Message: err.Error()}
	} else if answer == nil {
		status = http.StatusNoContent
	}
	switch status {
	case http.StatusUnauthorized:
		h.Set("WWW-Authenticate", `Basic realm="Schema registry", charset="UTF-8"`)
	case http.StatusServiceUnavailable:
		h.Set("Retry-After", "1")
	}
	w.WriteHeader(status)
	_ = writeBody(w, answer) // a client that has left needs no answer
	return status
}

func writeBody(w io.Writer, answer any) (err error) {
	switch a := answer.(type) {
	case nil:
	case text:
		_, err = io.WriteString(w, string(a))
	case *schemaBody:
		err = a.write(w)
	case list:
		err = writeBody(w, text("["))
		for i := 0; i < a.length && err == nil; i++ {
			if i > 0 {
				err = writeBody(w, text(","))
			}
			err = errors.Join(err, writeBody(w, a.at(i)))
		}
		err = errors.Join(err, writeBody(w, text("]")))
	default:
		var encoded []byte
		if encoded, err = state.Marshal(a); err == nil {
			_, err = w.Write(encoded)
		}
	}
	return err
}
