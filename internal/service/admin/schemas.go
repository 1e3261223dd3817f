package admin

import (
	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/raftmeta"
)

// checkSchemaValidation rejects validation while a leader of an earlier release could ignore it.
func checkSchemaValidation(img *raftmeta.Image, overrides map[string]string) error {
	if img.FeatureLevel() < raftmeta.ComparisonLevel &&
		config.ResolveTopic(overrides, config.Layers{}).Topic().Schemas.On() {
		return reject(ErrInvalidConfig,
			"older nodes ignore schema validation: upgrade all, then run `chronik cluster upgrade`")
	}
	return nil
}
