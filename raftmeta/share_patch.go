package raftmeta

import (
	"cmp"
	"slices"
)

// PatchShare is a PutShare that carries only the unfinished ranges that have changed, so that its size does not depend on how
// many other records wait. Applying it twice has the effect of applying it once.
type PatchShare struct {
	put     PutShare // Share.Unfinished has the ranges to add
	removed []ShareRange
	total   int32 // the ranges of the result. The command is rejected if it was made for another state
}

// Patch returns a command with the effect of x on a Share that has the ranges before.
func (x *PutShare) Patch(before []ShareRange) *PatchShare {
	after := x.Share.Unfinished
	patch := &PatchShare{put: *x, removed: withoutRanges(before, after), total: int32(len(after))}
	patch.put.Share.Unfinished = withoutRanges(after, before)
	return patch
}

// withoutRanges returns those of a list that are not in others. Both are ascending.
func withoutRanges(list, others []ShareRange) (left []ShareRange) {
	for _, r := range list {
		for len(others) > 0 && others[0].First < r.First {
			others = others[1:]
		}
		if len(others) == 0 || others[0] != r {
			left = append(left, r)
		}
	}
	return left
}

func (*PatchShare) kind() kind { return kindPatchShare }

func (x *PatchShare) fields(c *coder) {
	c.int32(&x.put.LeaderEpoch)
	x.put.Share.progressFields(c)
	shareRangeFields(c, &x.removed)
	c.int32(&x.total)
	x.put.Share.lossFields(c)
}

// onto returns the equivalent PutShare for a state, which may be nil.
func (x *PatchShare) onto(old *Share) *PutShare {
	put := x.put
	if old != nil {
		added := put.Share.Unfinished
		put.Share.Unfinished = append(withoutRanges(withoutRanges(old.Unfinished, x.removed), added), added...)
		slices.SortFunc(put.Share.Unfinished, func(a, b ShareRange) int { return cmp.Compare(a.First, b.First) })
	}
	return &put
}

func (x *PatchShare) diskGrowth(im *Image) usage {
	s := &x.put.Share
	return x.onto(im.Share(s.Tenant, s.Group, s.TopicPartition)).diskGrowth(im)
}

func (x *PatchShare) apply(e *edit) (Result, error) {
	old, _ := e.shares.get(x.put.Share.key(nil))
	put := x.onto(old)
	if err := put.checkSender(e); err != nil {
		return Result{}, err
	}
	if len(put.Share.Unfinished) != int(x.total) {
		return Result{}, ErrInvalidRequest
	}
	return put.apply(e)
}
