package exec

import "context"

// pacer lets a loop over buckets stop when a context ends, and looks at it only every checkEvery steps. A nil pacer never stops.
type pacer struct {
	ctx   context.Context
	steps int
	err   error // of ctx, once a step has seen it
}

// stops counts a step, and reports whether the loop should end.
func (p *pacer) stops() bool {
	if p == nil {
		return false
	}
	p.steps++
	if p.steps%checkEvery == 0 {
		p.err = p.ctx.Err()
	}
	return p.err != nil
}
