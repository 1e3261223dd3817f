package raftmeta

import (
	"context"
	"errors"
	"slices"
)

// proposeInParts is like propose, but splits a removal that is too large for one command. After an error, some parts may
// have taken effect.
func (p *proposals) proposeInParts(ctx context.Context, cmd Command) (Result, error) {
	result, err := p.propose(ctx, cmd)
	// ErrTooManyQuotas counts removals, too.
	if !errors.Is(err, ErrTooLarge) && !errors.Is(err, errTooLargeForDisk) && !errors.Is(err, ErrTooManyQuotas) {
		return result, err
	}
	first, second, ok := splitRemoval(cmd)
	if !ok {
		return result, err
	}
	before, err := p.proposeInParts(ctx, first)
	if err != nil {
		return before, err
	}
	result, err = p.proposeInParts(ctx, second)
	result.Aborted += before.Aborted
	return result, err
}

// splitRemoval splits a command that removes a list of things into two commands with the same total effect.
func splitRemoval(cmd Command) (first, second Command, ok bool) {
	switch x := cmd.(type) {
	case *AlterACLs:
		if len(x.Add) == 0 {
			return halves(x, func(x *AlterACLs) *[]ACL { return &x.Remove })
		}
	case *AlterQuotas:
		if !slices.ContainsFunc(x.Changes, Quota.setsLimit) {
			return halves(x, func(x *AlterQuotas) *[]Quota { return &x.Changes })
		}
	case *DeleteOffsets:
		return halves(x, func(x *DeleteOffsets) *[]OffsetKey { return &x.Offsets })
	case *RemoveTokens:
		return halves(x, func(x *RemoveTokens) *[]string { return &x.IDs })
	case *TendTxns:
		return halves(x, func(x *TendTxns) *[]Chore { return &x.Chores })
	}
	return nil, nil, false
}

// halves returns two copies of a command, each with one half of its list.
func halves[C, E any](cmd *C, list func(*C) *[]E) (first, second *C, ok bool) {
	a, b, all := *cmd, *cmd, *list(cmd)
	*list(&a), *list(&b) = all[:len(all)/2], all[len(all)/2:]
	return &a, &b, len(all) > 1
}
