// Package s3 lets the brokers of kbrokertest use a remote.log.storage.url that begins with s3://. It is a package of its
// own because it brings the AWS SDK.
//
//	import _ "github.com/kbroker/kbroker/test/kbrokertest/s3"
package s3

import _ "github.com/kbroker/kbroker/internal/tier/holder/s3" // registers the store
