package jsonschema

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/kbroker/kbroker/internal/schema/jsontree"
	"github.com/kbroker/kbroker/internal/schema/source"
)

type draft int

const (
	draft4    draft = 4
	draft6    draft = 6
	draft7    draft = 7
	draft2019 draft = 2019
	draft2020 draft = 2020
)

// draftOf returns the draft that a schema names, or inherited if it names none that is known.
func draftOf(v *jsontree.Value, inherited draft) draft {
	if !v.Get("$schema").Is(jsontree.String) {
		return inherited
	}
	_, path, _ := strings.Cut(v.Get("$schema").Text, "://json-schema.org/")
	switch strings.TrimSuffix(strings.TrimSuffix(path, "#"), "/schema") {
	case "draft-04":
		return draft4
	case "draft-06":
		return draft6
	case "draft-07":
		return draft7
	case "draft/2019-09":
		return draft2019
	case "draft/2020-12":
		return draft2020
	}
	return inherited
}

// maxAddressBytes limits the address of a resource, against which each reference in it is resolved.
const maxAddressBytes = 2048

// resource is a file, or a subschema with an $id.
type resource struct {
	root    *place
	address *url.URL
	file    *source.File
	anchors map[string]*place
}

// place is a subschema in its surroundings.
type place struct {
	json     *jsontree.Value
	parent   *place
	step     string // The part of the JSON pointer after the parent's. At the root of a file it is the file's name and #.
	resource *resource
	draft    draft
	node     *node // It is nil until the subschema is needed.
}

func (p *place) String() string {
	var steps []string
	for ; p != nil; p = p.parent {
		steps = append(steps, source.Shorten(p.step))
	}
	slices.Reverse(steps)
	// A schema can have many flaws at the end of one long path. The hash keeps their places apart.
	const limit = 400
	path := strings.Join(steps, "/")
	if len(path) > limit {
		return fmt.Sprintf("(%.8x)...%s", sha256.Sum256([]byte(path)), strings.ToValidUTF8(path[len(path)-limit:], ""))
	}
	return path
}

// index knows the subschemas of a schema and of its imports.
type index struct {
	places    map[*jsontree.Value]*place
	ordered   []*place
	addresses map[string]*resource
	// names has the imports of each file, and under a nil file those of all files.
	names map[importName]*resource
	// dynamic has the targets of dynamic references by the name of their anchor, which is empty for $recursiveAnchor.
	dynamic map[string][]*place
	root    *place
}

type importName struct {
	from *source.File
	name string
}

func newIndex(file *source.File) (*index, error) {
	x := &index{
		places: map[*jsontree.Value]*place{}, addresses: map[string]*resource{}, names: map[importName]*resource{},
		dynamic: map[string][]*place{},
	}
	var err error
	// Without $schema, the serializers for Java assume draft 7.
	if x.root, err = x.addFile(file, "", &url.URL{Scheme: "schema", Host: "root", Path: "/"}, draft7); err != nil {
		return nil, err
	}
	files := map[*source.File]*resource{}
	for queue := []*resource{x.root.resource}; len(queue) > 0; queue = queue[1:] {
		from := queue[0]
		for _, imported := range from.file.Imports {
			name, _, _ := strings.Cut(imported.Name, "#")
			address, err := from.address.Parse(name)
			if err != nil {
				address = from.address
			}
			if files[imported.File] == nil {
				root, err := x.addFile(imported.File, name, address, from.root.draft)
				if err != nil {
					return nil, fmt.Errorf("reference %q: %w", source.Shorten(imported.Name), err)
				}
				files[imported.File] = root.resource
				queue = append(queue, root.resource)
			}
			x.names[importName{from.file, name}] = files[imported.File]
			keepFirst(x.names, importName{nil, name}, files[imported.File])
			keepFirst(x.addresses, address.String(), files[imported.File])
		}
	}
	return x, nil
}

func keepFirst[K comparable, V any](m map[K]*V, key K, value *V) {
	if m[key] == nil {
		m[key] = value
	}
}

func (x *index) addFile(file *source.File, name string, address *url.URL, inherited draft) (*place, error) {
	tree, err := jsontree.Parse(file.Text)
	if err != nil {
		return nil, err
	}
	if !tree.Is(jsontree.Object) && !tree.Is(jsontree.Bool) {
		return nil, errors.New("a JSON Schema is an object, true or false")
	}
	root := &place{json: tree, step: name + "#", draft: draftOf(tree, inherited)}
	root.resource = &resource{root: root, address: address, file: file, anchors: map[string]*place{}}
	return root, x.add(root)
}

// child returns the place of a value within a subschema.
func (x *index) child(parent *place, step string, v *jsontree.Value) *place {
	if x.places[v] == nil {
		x.places[v] = &place{json: v, parent: parent, step: step, resource: parent.resource, draft: parent.draft}
	}
	return x.places[v]
}

// add records a subschema and those below it.
func (x *index) add(p *place) error {
	x.places[p.json] = p
	x.ordered = append(x.ordered, p)
	if err := x.identify(p); err != nil {
		return err
	}
	for i, keyword := range p.json.Names {
		v := p.json.Items[i]
		var children []*place
		switch keyword {
		case "properties", "patternProperties", "definitions", "$defs", "dependencies", "dependentSchemas":
			for j, name := range v.Names {
				children = append(children, x.child(p, keyword+"/"+name, v.Items[j]))
			}
		case "allOf", "anyOf", "oneOf", "prefixItems", "items", "additionalItems", "additionalProperties", "contains",
			"propertyNames", "not", "if", "then", "else", "unevaluatedItems", "unevaluatedProperties":
			children = append(children, x.child(p, keyword, v))
			for j := 0; v.Is(jsontree.Array) && j < len(v.Items); j++ {
				children = append(children, x.child(p, keyword+"/"+strconv.Itoa(j), v.Items[j]))
			}
		}
		for _, child := range children {
			if !child.json.Is(jsontree.Object) {
				continue
			}
			if err := x.add(child); err != nil {
				return err
			}
		}
	}
	return nil
}

// identify records the address and the anchors of a subschema.
func (x *index) identify(p *place) error {
	id := p.json.Get("$id")
	if draftOf(p.json, p.draft) == draft4 {
		id = p.json.Get("id")
	}
	ignored := p.parent != nil && p.draft <= draft7 && p.json.Get("$ref") != nil
	if id.Is(jsontree.String) && !ignored {
		text, anchor, _ := strings.Cut(id.Text, "#")
		if address, err := p.resource.address.Parse(text); err == nil && text != "" {
			p.resource = &resource{root: p, address: address, file: p.resource.file, anchors: map[string]*place{}}
			p.draft = draftOf(p.json, p.draft)
			keepFirst(x.addresses, address.String(), p.resource)
		}
		keepFirst(p.resource.anchors, anchor, p)
	}
	if p.resource.root == p && len(p.resource.address.String()) > maxAddressBytes {
		return source.TooLarge("%v: the address exceeds the limit of %d bytes", p, maxAddressBytes)
	}
	if anchor := p.json.Get("$anchor"); anchor.Is(jsontree.String) {
		keepFirst(p.resource.anchors, anchor.Text, p)
	}
	if anchor := p.json.Get("$dynamicAnchor"); anchor.Is(jsontree.String) {
		keepFirst(p.resource.anchors, anchor.Text, p)
		x.dynamic[anchor.Text] = append(x.dynamic[anchor.Text], p)
	}
	if isTrue(p.json.Get("$recursiveAnchor")) && p.resource.root == p {
		x.dynamic[""] = append(x.dynamic[""], p)
	}
	return nil
}

func isTrue(v *jsontree.Value) bool { return v.Is(jsontree.Bool) && v.Text == "true" }

// resolve returns the target of a reference, or nil.
func (x *index) resolve(from *place, reference string) *place {
	name, fragment, _ := strings.Cut(reference, "#")
	target := from.resource
	if name != "" {
		target = x.names[importName{from.resource.file, name}]
		if address, err := from.resource.address.Parse(name); target == nil && err == nil {
			target = x.addresses[address.String()]
		}
		if target == nil {
			target = x.names[importName{nil, name}]
		}
	}
	if unescaped, err := url.PathUnescape(fragment); err == nil {
		fragment = unescaped
	}
	switch {
	case target == nil:
		return nil
	case fragment == "":
		return target.root
	case fragment[0] != '/':
		return target.anchors[fragment]
	}
	p := target.root
	for step := range strings.SplitSeq(fragment[1:], "/") {
		step = strings.ReplaceAll(strings.ReplaceAll(step, "~1", "/"), "~0", "~")
		v := p.json.Get(step)
		if i, err := strconv.Atoi(step); err == nil && p.json.Is(jsontree.Array) && i >= 0 && i < len(p.json.Items) {
			v = p.json.Items[i]
		}
		if v == nil {
			return nil
		}
		p = x.child(p, step, v)
	}
	return p
}

// resolveDynamic returns the target of a $dynamicRef or a $recursiveRef. It returns nil if the target depends on the
// way by which validation gets to the reference.
func (x *index) resolveDynamic(from *place, reference string) *place {
	static := x.resolve(from, reference)
	_, anchor, _ := strings.Cut(reference, "#")
	candidates := x.dynamic[anchor]
	if len(candidates) < 2 || !slices.Contains(candidates, static) {
		return static
	}
	// The outermost resource with the anchor counts, and validation always begins at the root.
	for _, candidate := range candidates {
		if candidate.resource == x.root.resource {
			return candidate
		}
	}
	return nil
}
