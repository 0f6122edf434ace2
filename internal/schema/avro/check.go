package avro

import (
	"cmp"
	"slices"
	"strings"

	"github.com/kbroker/kbroker/internal/schema/memory"
	"github.com/kbroker/kbroker/internal/schema/source"
)

// The limits of one check. Every pair of types is compared once, so only schemas with thousands of types of one simple
// name come near them.
const (
	maxSteps      = 5_000_000
	maxCheckDepth = 10 * maxTypeDepth
)

// Check returns the reasons why reader cannot read all that writer may write, by Avro's rules of schema resolution.
func Check(reader, writer *Schema, account *memory.Account) []string {
	c := checker{account: account, results: map[[2]*node][]source.Reason{}, unions: map[*node]map[string][]*node{}}
	reasons := c.check(reader.root, writer.root)
	if c.steps > maxSteps {
		return []string{"the schemas are too complex to compare: give their types distinct names, with the present full names as aliases"}
	}
	_, name := split(reader.root.name)
	return source.Sentences(name, reasons)
}

// resultBytes is the memory of an entry in checker.results, without its reasons.
const resultBytes = 200

type checker struct {
	account      *memory.Account
	results      map[[2]*node][]source.Reason
	unions       map[*node]map[string][]*node
	steps, depth int
}

func (c *checker) check(r, w *node) []source.Reason {
	c.steps++
	if c.depth > maxCheckDepth {
		c.steps += maxSteps
	}
	pair := [2]*node{r, w}
	if reasons, known := c.results[pair]; known || c.steps > maxSteps {
		return reasons
	}
	// A recursive type is taken to be readable while it is being compared.
	c.results[pair] = nil
	c.depth++
	reasons := c.compare(r, w)
	c.depth--
	c.results[pair] = reasons
	if c.account.Charge(resultBytes+source.Bytes(reasons)) != nil {
		c.steps = maxSteps + 1
	}
	return reasons
}

func (c *checker) compare(r, w *node) (reasons []source.Reason) {
	switch {
	case w.kind == "union":
		for _, branch := range w.branches {
			reasons = source.Add(reasons, "", c.check(r, branch))
		}
		return reasons
	case r.kind == "union":
		return c.union(r, w)
	case r.kind != w.kind && !slices.Contains(promotions(w.kind), r.kind):
		return source.Because("the reader's type %s cannot read the writer's type %s", r.label(), w.label())
	case r.element != nil:
		return source.Add(nil, "[]", c.check(r.element, w.element))
	case r.name == "":
		return nil
	}
	_, readerName := split(r.name)
	_, writerName := split(w.name)
	if readerName != writerName && !slices.Contains(r.aliases, w.name) {
		reasons = source.Because("the reader's %s is named %s, and the writer's %s: keep the name, or add an alias",
			r.kind, r.name, w.name)
	}
	c.steps += len(r.fields) + len(w.fields) + len(r.symbols) + len(w.symbols) + len(r.aliases)
	switch {
	case r.kind == "record":
		return source.Add(reasons, "", c.fields(r, w))
	case r.kind == "enum" && !r.hasDefaultSymbol():
		return source.Add(reasons, "", symbols(r, w))
	case r.size != w.size:
		return source.Add(reasons, "", source.Because("the reader's %s has %d bytes, and the writer's %d", r.name, r.size, w.size))
	}
	return reasons
}

// promotions returns the other types that can read a primitive type.
func promotions(kind string) []string {
	switch kind {
	case "int":
		return []string{"long", "float", "double"}
	case "long":
		return []string{"float", "double"}
	case "float":
		return []string{"double"}
	case "string":
		return []string{"bytes"}
	case "bytes":
		return []string{"string"}
	}
	return nil
}

func (c *checker) union(r, w *node) []source.Reason {
	var nearest []source.Reason
	for _, branch := range c.candidates(r, w) {
		reasons := c.check(branch, w)
		if reasons == nil {
			return nil
		}
		if nearest == nil || branch.name == w.name {
			nearest = reasons
		}
	}
	if nearest != nil {
		return nearest
	}
	return source.Because("the reader's union has no branch for the writer's type %s", w.label())
}

// candidates returns the branches of a union whose kind and name allow them to read w.
func (c *checker) candidates(union, w *node) []*node {
	index := c.unions[union]
	if index == nil {
		index = map[string][]*node{}
		for _, branch := range union.branches {
			_, name := split(branch.name)
			index[branch.kind+" "+name] = append(index[branch.kind+" "+name], branch)
			for _, alias := range branch.aliases {
				index[branch.kind+"="+alias] = append(index[branch.kind+"="+alias], branch)
			}
		}
		c.unions[union] = index
	}
	_, name := split(w.name)
	found := slices.Concat(index[w.kind+" "+name], index[w.kind+"="+w.name])
	for _, kind := range promotions(w.kind) {
		found = append(found, index[kind+" "]...)
	}
	c.steps += len(found) / 64
	return found
}

func (c *checker) fields(r, w *node) (reasons []source.Reason) {
	written := make(map[string]*node, len(w.fields))
	for _, f := range w.fields {
		written[f.name] = f.typ
	}
	for _, f := range r.fields {
		match, ambiguous := written[f.name], false
		for _, alias := range f.aliases {
			ambiguous = ambiguous || match != nil && written[alias] != nil && alias != f.name
			match = cmp.Or(match, written[alias])
		}
		c.steps += len(f.aliases)
		var found []source.Reason
		switch {
		case ambiguous:
			found = source.Because("the name and the aliases of the reader's field match several fields of the writer")
		case match != nil:
			found = c.check(f.typ, match)
		case f.json.Get("default") == nil:
			found = source.Because("the reader's field has no default, and the writer does not have the field")
		}
		reasons = source.Add(reasons, "."+f.name, found)
	}
	return reasons
}

func symbols(r, w *node) []source.Reason {
	known := make(map[string]bool, len(r.symbols))
	for _, symbol := range r.symbols {
		known[symbol] = true
	}
	missing := slices.DeleteFunc(slices.Clone(w.symbols), func(symbol string) bool { return known[symbol] })
	if len(missing) == 0 {
		return nil
	}
	return source.Because("the reader's enum %s has no default, and lacks the writer's symbols %s",
		r.name, source.Shorten(strings.Join(missing, ", ")))
}
