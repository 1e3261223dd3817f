package tier

import (
	"context"
	"fmt"
	"slices"

	"github.com/chronik-stream/chronik/cluster/state"
	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/internal/base/mutant"
	"github.com/chronik-stream/chronik/internal/base/objstore"
	"github.com/chronik-stream/chronik/partition/log"
)

// KeepLost disables the local retention of a tiered log if the log has records of lost objects, or if the whole store is
// in doubt.
func KeepLost(cfg log.Config, encodedLoss string, doubt bool, l *log.Log) log.Config {
	if cfg.Tiered && (doubt || state.DecodeLoss(encodedLoss).Next > l.StartOffset()) && !mutant.On(mutant.TierForgetsLoss) {
		cfg.Retention, cfg.RetentionBytes = config.NoLimit, -1
	}
	return cfg
}

// repairState changes when another repair may get further. An operator starts a verification after putting objects back.
func (l *leader) repairState(encodedLoss string) string {
	return fmt.Sprint(l.head.Start, encodedLoss, state.Of(l.img, state.Backups)[state.KeyVerified])
}

// repair uploads the records of lost objects again under new names, if the log has all records of an object. It also
// rewrites a lost list from the cache, or from other lists.
func (l *leader) repair(ctx context.Context, loss state.Loss) error {
	if err := l.checkStore(ctx); err != nil {
		return err
	}
	sizes, err := l.folder.list(ctx)
	if err != nil {
		return err
	}
	for _, name := range loss.Names {
		delete(sizes, name)
	}
	extents, changed, err := l.repairList(ctx, root(l.head), sizes)
	if err == nil && changed {
		err = l.commit(ctx, l.seq(), &manifest{Start: l.head.Start, End: l.head.End, Epochs: l.head.Epochs, Extents: extents})
	}
	if err != nil {
		return err
	}
	if changed {
		l.node.o.Logger.Warn("replaced lost tiered objects from the local log or from other copies", "log", l.id.String())
	}
	return l.node.Partition(l.id).inspectListed(ctx)
}

// repairList returns the extents that replace those of a manifest or a page. sizes has the intact objects.
func (l *leader) repairList(ctx context.Context, list extent, sizes map[string]int64) (_ []extent, changed bool, _ error) {
	m, err := l.waiting(ctx).manifest(list.Name)
	if objstore.IsLost(err) && max(list.From, l.head.Start) < l.log.StartOffset() {
		return l.rebuildList(ctx, list, sizes)
	} else if objstore.IsLost(err) {
		return l.uploadAgain(ctx, list)
	} else if err != nil {
		return nil, false, err
	}
	_, intact := sizes[list.Name]
	var extents []extent
	for _, e := range above(m.Extents, l.head.Start) {
		var replacement []extent
		var replaced bool
		switch {
		case e.isPage():
			replacement, replaced, err = l.repairList(ctx, e, sizes)
			if err == nil && replaced && !replacement[0].isPage() {
				e, err = l.folder.putPage(ctx, l.seq(), replacement)
				replacement = []extent{e}
			}
		case sizes[e.Name] != e.size():
			replacement, replaced, err = l.uploadAgain(ctx, e)
		}
		if err != nil {
			return nil, false, err
		}
		if !replaced {
			replacement = []extent{e}
		}
		extents, changed = append(extents, replacement...), changed || replaced
	}
	return slices.Clip(extents), changed || !intact, nil
}

// uploadAgain returns no objects if the log lacks some of the records.
func (l *leader) uploadAgain(ctx context.Context, lost extent) (objects []extent, replaced bool, _ error) {
	from := max(lost.From, l.head.Start)
	if from < l.log.StartOffset() {
		return nil, false, nil
	}
	for from < lost.Next {
		object, _, err := l.putObject(ctx, from, lost.Next)
		if err != nil {
			return nil, false, err
		}
		objects, from = append(objects, object), object.Next
	}
	return objects, len(objects) > 0, nil
}
