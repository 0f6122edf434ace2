package private

import "github.com/twmb/franz-go/pkg/kmsg"

// ErasedRecordsRequest asks a broker to erase records, or to tell which are erased. Package internal/metadata/erasedapi defines
// the operations.
type ErasedRecordsRequest struct{ OperationRequest }

// ErasedRecordsResponse has a Result unless it has an error.
type ErasedRecordsResponse struct{ OperationResponse }

// Key implements kmsg.Request.
func (*ErasedRecordsRequest) Key() int16 { return KeyErasedRecords }

// Key implements kmsg.Response.
func (*ErasedRecordsResponse) Key() int16 { return KeyErasedRecords }

// ResponseKind implements kmsg.Request.
func (*ErasedRecordsRequest) ResponseKind() kmsg.Response { return &ErasedRecordsResponse{} }

// RequestKind implements kmsg.Response.
func (*ErasedRecordsResponse) RequestKind() kmsg.Request { return &ErasedRecordsRequest{} }

// AlterErasedRequest carries a change of a list of erased records from a broker to the active controller.
type AlterErasedRequest struct{ OperationRequest }

// AlterErasedResponse tells whether the change is committed.
type AlterErasedResponse struct{ OperationResponse }

// Key implements kmsg.Request.
func (*AlterErasedRequest) Key() int16 { return KeyAlterErased }

// Key implements kmsg.Response.
func (*AlterErasedResponse) Key() int16 { return KeyAlterErased }

// ResponseKind implements kmsg.Request.
func (*AlterErasedRequest) ResponseKind() kmsg.Response { return &AlterErasedResponse{} }

// RequestKind implements kmsg.Response.
func (*AlterErasedResponse) RequestKind() kmsg.Request { return &AlterErasedRequest{} }
