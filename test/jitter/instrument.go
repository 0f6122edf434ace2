package main

import (
	"bytes"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"slices"
	"strings"

	"github.com/kbroker/kbroker/test/jitter/pause"
)

const pausePackage = "github.com/kbroker/kbroker/test/jitter/pause"

// synchronizing names the functions and methods by which goroutines meet. A namesake only adds a needless site.
var synchronizing = strings.Fields(`Lock RLock Unlock RUnlock Load Store Swap CompareAndSwap Wait Done Signal Broadcast Go Wake
	Sleep close cancel`)

// instrumenter numbers the sites of all files that it rewrites.
type instrumenter struct{ sites int }

// rewrite returns src with a call of pause.At before and after each statement that synchronizes, or nil if there is none. Every
// line keeps its number, so failures point into the original.
func (in *instrumenter) rewrite(name string, src []byte) ([]byte, error) {
	fset := token.NewFileSet()
	file, err := parser.ParseFile(fset, name, src, parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	places := sitesOf(file)
	if len(places) == 0 {
		return nil, nil
	}
	var out bytes.Buffer
	copied := 0
	insert := func(at token.Pos, text string) {
		offset := fset.File(at).Offset(at)
		out.Write(src[copied:offset])
		out.WriteString(text)
		copied = offset
	}
	insert(file.Name.End(), fmt.Sprintf("; import _pause %q", pausePackage))
	for _, at := range places {
		insert(at, fmt.Sprintf("_pause.At(%d); ", in.sites%pause.Sites))
		in.sites++
	}
	out.Write(src[copied:])
	return out.Bytes(), nil
}

// sitesOf returns the starts of the statements that get a pause, in ascending order.
func sitesOf(file *ast.File) []token.Pos {
	var places []token.Pos
	add := func(list []ast.Stmt, woken bool) {
		for _, s := range list {
			meets := synchronizes(s)
			if meets || woken {
				places = append(places, s.Pos())
			}
			woken = meets
		}
	}
	ast.Inspect(file, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.BlockStmt:
			add(n.List, false)
		case *ast.CaseClause:
			add(n.Body, false)
		case *ast.CommClause:
			add(n.Body, true)
		}
		return true
	})
	slices.Sort(places)
	return places
}

// synchronizes reports whether s itself synchronizes. The statements nested in it get sites of their own.
func synchronizes(s ast.Stmt) (found bool) {
	ast.Inspect(s, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.BlockStmt, *ast.CaseClause, *ast.CommClause:
			return false
		case *ast.GoStmt, *ast.SendStmt, *ast.SelectStmt:
			found = true
		case *ast.UnaryExpr:
			found = found || n.Op == token.ARROW
		case *ast.CallExpr:
			found = found || slices.Contains(synchronizing, calledName(n))
		}
		return !found
	})
	return found
}

func calledName(call *ast.CallExpr) string {
	switch f := call.Fun.(type) {
	case *ast.Ident:
		return f.Name
	case *ast.SelectorExpr:
		return f.Sel.Name
	}
	return ""
}
