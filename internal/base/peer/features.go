package peer

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// DoIfSupported is Do for a request that only nodes with a level of a feature know. Other nodes would close the connection and
// log an error, so they are not asked, and the error wraps ErrUnsupported.
func (p *Pool) DoIfSupported(
	ctx context.Context, address, feature string, level int16, req kmsg.Request,
) (kmsg.Response, error) {
	return p.DoAtIfSupported(ctx, AnyNode, address, feature, level, req)
}

// DoAtIfSupported is DoIfSupported for a request that only one node may get.
func (p *Pool) DoAtIfSupported(
	ctx context.Context, node int32, address, feature string, level int16, req kmsg.Request,
) (kmsg.Response, error) {
	if err := p.CheckSupport(ctx, node, address, feature, level); err != nil {
		return nil, err
	}
	return p.DoAt(ctx, node, address, req)
}

// CheckSupport asks a node whether it supports a level of a feature. If it does not, the error wraps ErrUnsupported.
func (p *Pool) CheckSupport(ctx context.Context, node int32, address, feature string, level int16) error {
	ask := &kmsg.ApiVersionsRequest{Version: 4, ClientSoftwareName: "kbroker", ClientSoftwareVersion: "1"}
	resp, err := p.DoAt(ctx, node, address, ask)
	if err != nil {
		return err
	}
	versions := resp.(*kmsg.ApiVersionsResponse)
	if code := versions.ErrorCode; code != 0 && code != kerr.UnsupportedVersion.Code {
		return kerr.ErrorForCode(code)
	}
	for _, f := range versions.SupportedFeatures {
		if f.Name == feature && f.MaxVersion >= level {
			return nil
		}
	}
	return fmt.Errorf("%w: it needs %s %d", ErrUnsupported, feature, level)
}
