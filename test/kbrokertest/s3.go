//go:build !kbroker_nos3

package kbrokertest

import _ "github.com/kbroker/kbroker/internal/tier/holder/s3" // registers the store
