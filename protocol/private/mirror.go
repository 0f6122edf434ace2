package private

import "github.com/twmb/franz-go/pkg/kmsg"

// MirrorRequest asks a broker to describe or change a mirror. Package internal/metadata/mirrorapi defines the operations.
type MirrorRequest struct{ OperationRequest }

// MirrorResponse has a Result unless it has an error.
type MirrorResponse struct{ OperationResponse }

// Key implements kmsg.Request.
func (*MirrorRequest) Key() int16 { return KeyMirror }

// Key implements kmsg.Response.
func (*MirrorResponse) Key() int16 { return KeyMirror }

// ResponseKind implements kmsg.Request.
func (*MirrorRequest) ResponseKind() kmsg.Response { return &MirrorResponse{} }

// RequestKind implements kmsg.Response.
func (*MirrorResponse) RequestKind() kmsg.Request { return &MirrorRequest{} }

// AlterMirrorRequest carries a change of a mirror from a broker to the active controller.
type AlterMirrorRequest struct{ OperationRequest }

// AlterMirrorResponse has a Result unless it has an error.
type AlterMirrorResponse struct{ OperationResponse }

// Key implements kmsg.Request.
func (*AlterMirrorRequest) Key() int16 { return KeyAlterMirror }

// Key implements kmsg.Response.
func (*AlterMirrorResponse) Key() int16 { return KeyAlterMirror }

// ResponseKind implements kmsg.Request.
func (*AlterMirrorRequest) ResponseKind() kmsg.Response { return &AlterMirrorResponse{} }

// RequestKind implements kmsg.Response.
func (*AlterMirrorResponse) RequestKind() kmsg.Request { return &AlterMirrorRequest{} }
