package jsonschema

import (
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/kbroker/kbroker/internal/schema/memory"
	"github.com/kbroker/kbroker/internal/schema/source"
)

// Check returns the reasons why a document that is valid for writer may be invalid for reader. A lenient check assumes that
// the writer does not use the properties that only the reader declares.
func Check(reader, writer *Schema, lenient bool, account *memory.Account) []string {
	c := checker{
		meter: meter{left: maxSteps, account: account}, lenient: lenient, classes: classify(anything, nothing, reader.root, writer.root),
		goals: map[string]*goal{}, approximations: map[approximation]*node{}, outlines: map[*node]outline{},
	}
	reasons := c.covers(c.and(unknown, writer.root), reader.root)
	if c.err != nil {
		reason := fmt.Sprintf("the reader and the writer cannot be compared: %v", c.err)
		if errors.Is(c.err, errTooComplex) {
			reason += "; if a registered version is the complex one, set the subject's compatibility level to NONE while you register a simpler one"
		}
		return []string{reason}
	}
	return source.Sentences("$", reasons)
}

type checker struct {
	meter
	lenient        bool
	classes        map[*node]int
	approximations map[approximation]*node
	outlines       map[*node]outline
	goals          map[string]*goal
	proven         []string // The keys of the goals that were proven, in that order.
}

// goal is a claim about all values that some facts allow.
type goal struct {
	reasons []source.Reason // Why it could not be proven.
	open    bool            // Its proof is under way.
	assumed bool            // Its proof has relied on the claim itself.
}

func (c *checker) class(n *node) int {
	n = n.target()
	if c.classes[n] == 0 {
		c.classes[n] = len(c.classes) + 1
	}
	return c.classes[n]
}

// prove runs a proof once. A proof meets its own goal again only for a property or an item of the value, so by induction
// on the size of values it may assume it there. If it then fails, all that was proven meanwhile is forgotten.
func (c *checker) prove(key string, proof func() []source.Reason) []source.Reason {
	if c.err != nil {
		return []source.Reason{{}}
	}
	if g := c.goals[key]; g != nil {
		g.assumed = g.assumed || g.open
		return g.reasons
	}
	g, before := &goal{open: true}, len(c.proven)
	c.goals[key] = g
	c.depth++
	g.reasons, g.open = proof(), false
	c.depth--
	c.spend(10 * len(g.reasons))
	c.allocate(source.Bytes(g.reasons))
	if g.reasons == nil {
		c.proven = append(c.proven, key)
	} else if g.assumed {
		for _, doubtful := range c.proven[before:] {
			delete(c.goals, doubtful)
		}
		c.proven = c.proven[:before]
	}
	return g.reasons
}

// covers returns the reasons why a value with these facts may be invalid for r.
func (c *checker) covers(w facts, r *node) []source.Reason {
	r = r.target()
	if w.kinds == 0 || w.classes[c.class(r)] || c.class(r) == c.class(anything) {
		return nil
	}
	return c.prove(c.goalKey(w, c.class(r)), func() []source.Reason {
		reasons := c.attempt(w, r)
		// The other operations only pass the facts on to their parts, which tell the cases apart themselves.
		if reasons == nil || r.op != opKeywords && r.op != opAny && r.op != opOne {
			return reasons
		}
		// Usually one choice of the writer decides, and finding it avoids the product of all choices.
		for i := 0; len(w.open) > 1 && i < len(w.open); i++ {
			if firstReasons(c.cases(w, i), func(w facts) []source.Reason { return c.attempt(w, r) }) == nil {
				return nil
			}
		}
		return c.allCases(w, r, reasons)
	})
}

func firstReasons(cases iter.Seq[facts], check func(facts) []source.Reason) []source.Reason {
	for w := range cases {
		if reasons := check(w); reasons != nil {
			return reasons
		}
	}
	return nil
}

// allCases splits facts for which an attempt failed with these reasons, until it finds a case that cannot be split.
func (c *checker) allCases(w facts, r *node, reasons []source.Reason) []source.Reason {
	c.depth++
	defer func() { c.depth-- }()
	switch {
	case reasons == nil || !c.spend(1):
		return reasons
	case len(w.open) > 0:
		return firstReasons(c.cases(w, 0), func(w facts) []source.Reason { return c.allCases(w, r, c.attempt(w, r)) })
	case r.op == opKeywords:
		return reasons
	}
	for kind := range w.kinds.each {
		if reasons := c.attempt(w.only(kind), r); reasons != nil {
			return reasons
		}
	}
	return nil
}

// attempt is covers without telling apart the branches of the writer.
func (c *checker) attempt(w facts, r *node) (reasons []source.Reason) {
	if w.kinds == 0 || w.classes[c.class(r)] {
		return nil
	}
	if values, listed := c.values(w); listed {
		for _, v := range values {
			if len(reasons) < source.MaxReasons && c.validate(r, v, nil) != nil {
				reasons = source.Add(reasons, "", source.Because("the reader does not allow the writer's value %s", v.Brief()))
			}
		}
		return reasons
	}
	switch r.op {
	case opAll:
		for _, part := range r.parts {
			reasons = source.Add(reasons, "", c.covers(w, part))
		}
	case opAny, opOne:
		if reasons = c.alternatives(w, r); reasons != nil && c.impossible(w) {
			return nil
		}
	case opNot:
		if !c.excludes(w, r.parts[0]) {
			return source.Because(`the writer may write a value that the reader excludes with "not"`)
		}
	case opIf:
		return c.conditional(w, r)
	case opKeywords:
		return c.compare(w, r.keywords)
	case opUnevaluated:
		return source.Add(c.covers(w, r.parts[0]), "", c.covers(w, c.approximate(r, true)))
	case opUnknown:
		return source.Because("the reader's $ref %s cannot be followed", source.Shorten(r.text))
	}
	return reasons
}

func (c *checker) conditional(w facts, r *node) []source.Reason {
	then := c.covers(c.and(w, r.parts[0]), r.parts[1])
	reasons := source.Add(source.Add(nil, "", then), "", c.covers(c.with(w, nil, r.parts[:1]), r.parts[2]))
	for i := range reasons {
		switch {
		case r.text != "":
			reasons[i].Text += fmt.Sprintf(" (if %q is present)", source.Shorten(r.text))
		case i < len(then):
			reasons[i].Text += ` (under "then")`
		default:
			reasons[i].Text += ` (under "else")`
		}
		reasons[i].Text = strings.ToValidUTF8(reasons[i].Text[:min(len(reasons[i].Text), 1000)], "")
	}
	return reasons
}

// excludes reports whether no value with these facts is valid for n.
func (c *checker) excludes(w facts, n *node) bool {
	return w.classes[-c.class(n)] || c.isEmpty(c.and(c.positive(w), n)) || len(w.not) > 0 && c.isEmpty(c.and(w, n))
}

func (c *checker) isEmpty(w facts) bool { return c.covers(w, nothing) == nil }

// impossible reports whether the facts contradict each other, whichever branches the writer takes.
func (c *checker) impossible(w facts) bool {
	w.open = nil
	// Without its branches, it is unknown which properties the writer declares.
	defer func(before bool) { c.lenient = before }(c.lenient)
	c.lenient = false
	return nil == c.prove(c.goalKey(w, 0), func() []source.Reason {
		possible := false
		for kind := range w.kinds.each {
			possible = possible || !c.impossibleKind(w.only(kind))
		}
		positive := c.positive(w)
		if possible && !slices.ContainsFunc(w.not, func(n *node) bool { return c.covers(positive, n) == nil }) {
			return []source.Reason{{}}
		}
		return nil
	})
}

func (c *checker) impossibleKind(w facts) bool {
	k := c.limits(w)
	switch w.kinds {
	case kindInteger, kindFraction:
		above := bound{k.maximum.value, !k.maximum.exclusive}
		return above.value != nil && k.minimum.implies(above, upwards)
	case kindString:
		return k.length.min > k.length.max
	case kindArray:
		for i := range min(k.itemCount.min, len(k.prefix)+1) {
			if c.isEmpty(c.item(w, i)) {
				return true
			}
		}
		return k.itemCount.min > k.itemCount.max
	case kindObject:
		return k.propertyCount.min > k.propertyCount.max ||
			slices.ContainsFunc(k.required, func(name string) bool { return c.isEmpty(c.property(w, name)) })
	default:
		return false
	}
}
