//go:build !linux

package main

import (
	"context"
	"errors"
	"os/exec"
)

const insideNamespace = "inside-namespace"

var errNoNamespaces = errors.New("these tests need a network namespace, which only Linux has")

func inNamespace(context.Context, []string) (*exec.Cmd, error) { return nil, errNoNamespaces }

func execWithLoopback([]string) error { return errNoNamespaces }
