package private

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kbroker/kbroker/internal/base/flex"
)

// DescribeProblemsRequest asks a node what is wrong with it.
type DescribeProblemsRequest struct {
	version
	// AskControllers makes a broker add the problems of the controllers, which clients often cannot reach.
	AskControllers bool
	// Except lists the controllers that need not be asked.
	Except []int32
	// Silent lists controllers that are asked briefly despite Except, and need not answer.
	Silent []int32
	// Brief asks only for what can keep a node out of the cluster, which is cheap to tell.
	Brief bool
}

// DescribeProblemsResponse lists what a node knows to be wrong.
type DescribeProblemsResponse struct {
	version
	ErrorCode int16
	Problems  []Problem
	// Brokers and Controllers list the nodes that have answered, by their roles.
	Brokers, Controllers []int32
}

// Problem is one finding of `kbroker health`.
type Problem struct {
	// Warning marks a risk that has done no harm yet.
	Warning bool
	// Check names the part of the cluster, and Message says what is wrong and what to do.
	Check, Message string
	// Code names the kind of problem. It travels in tag 0.
	Code string
}

const smallestProblem = 1 + 1 + 1 + 1

// Key implements kmsg.Request.
func (*DescribeProblemsRequest) Key() int16 { return KeyDescribeProblems }

// Key implements kmsg.Response.
func (*DescribeProblemsResponse) Key() int16 { return KeyDescribeProblems }

// ResponseKind implements kmsg.Request.
func (*DescribeProblemsRequest) ResponseKind() kmsg.Response { return &DescribeProblemsResponse{} }

// RequestKind implements kmsg.Response.
func (*DescribeProblemsResponse) RequestKind() kmsg.Request { return &DescribeProblemsRequest{} }

func (m *DescribeProblemsRequest) layout(c *flex.Codec) {
	c.Bool(&m.AskControllers)
	array(c, &m.Except, 4, (*flex.Codec).Int32)
	c.End(nodesTag(&m.Silent), flex.Tag{Present: m.Brief, Layout: func(c *flex.Codec) { c.Bool(&m.Brief) }})
}

func nodesTag(ids *[]int32) flex.Tag {
	return flex.Tag{Present: len(*ids) > 0, Layout: func(c *flex.Codec) { arrayOrNil(c, ids, 4, (*flex.Codec).Int32) }}
}

// AppendTo implements kmsg.Request.
func (m *DescribeProblemsRequest) AppendTo(b []byte) []byte { return flex.Append(b, m.layout) }

// ReadFrom implements kmsg.Request.
func (m *DescribeProblemsRequest) ReadFrom(src []byte) error {
	return readWhole("DescribeProblems request", src, m.layout)
}

func (m *DescribeProblemsResponse) layout(c *flex.Codec) {
	c.Int16(&m.ErrorCode)
	array(c, &m.Problems, smallestProblem, func(c *flex.Codec, p *Problem) {
		c.Bool(&p.Warning)
		c.String(&p.Check)
		c.String(&p.Message)
		c.End(flex.Tag{Present: p.Code != "", Layout: func(c *flex.Codec) { c.Rest(&p.Code) }})
	})
	c.End(nodesTag(&m.Brokers), nodesTag(&m.Controllers))
}

// AppendTo implements kmsg.Response.
func (m *DescribeProblemsResponse) AppendTo(b []byte) []byte { return flex.Append(b, m.layout) }

// ReadFrom implements kmsg.Response.
func (m *DescribeProblemsResponse) ReadFrom(src []byte) error {
	return readWhole("DescribeProblems response", src, m.layout)
}
