package schemaregistry

import (
	"context"

	"github.com/chronik-stream/chronik/internal/service/schemaregistry/confluent"
	"github.com/chronik-stream/chronik/raftmeta"
)

// Delete deletes a version, which may be Latest, or with 0 all of a subject. It returns their numbers. A permanent
// delete needs a soft one first.
func (r *Registry) Delete(
	ctx context.Context, tenant, subject string, version int32, permanent bool,
) (numbers []int32, err error) {
	_, err = r.write(ctx, tenant, subject, func(v View) (raftmeta.Command, error) {
		cmd := &raftmeta.DeleteSchemas{Seen: v.SubjectRevision(tenant, subject), Permanent: permanent}
		if version == 0 {
			numbers, err = v.planSubjectDelete(subject, permanent)
		} else {
			cmd.Version, err = v.planVersionDelete(subject, version, permanent)
			numbers = []int32{cmd.Version}
		}
		if err != nil {
			return nil, err
		}
		return cmd, v.checkWritable(subject)
	})
	return numbers, err
}

func (v View) planSubjectDelete(subject string, permanent bool) (numbers []int32, _ error) {
	versions, err := v.Versions(subject, true)
	switch live := v.IsLive(subject); {
	case err != nil:
		return nil, err
	case permanent && live:
		return nil, confluent.Errorf(confluent.SubjectNotSoftDeleted,
			"Subject '%s' was not deleted first before being permanently deleted", subject)
	case !permanent && !live:
		return nil, confluent.Errorf(confluent.SubjectSoftDeleted,
			"Subject '%s' was soft deleted. Set permanent=true to delete permanently", subject)
	}
	for _, one := range versions {
		if one.Deleted == permanent {
			numbers = append(numbers, one.Version)
		}
	}
	return numbers, nil
}

func (v View) planVersionDelete(subject string, version int32, permanent bool) (int32, error) {
	switch one, err := v.Version(subject, version, permanent || version != Latest); {
	case err != nil:
		return 0, err
	case permanent && !one.Deleted:
		return 0, confluent.Errorf(confluent.VersionNotSoftDeleted,
			"Subject '%s' Version %d was not deleted first before being permanently deleted", subject, one.Version)
	case !permanent && one.Deleted:
		return 0, confluent.Errorf(confluent.VersionSoftDeleted,
			"Subject '%s' Version %d was soft deleted. Set permanent=true to delete permanently", subject, one.Version)
	default:
		return one.Version, nil
	}
}

// Configure lets change edit the settings of a subject, or with "" the global ones. In a read-only mode only the mode
// can be changed.
func (r *Registry) Configure(
	ctx context.Context, tenant, subject string, change func(View, *raftmeta.SubjectSettings) error,
) error {
	_, err := r.write(ctx, tenant, subject, func(v View) (raftmeta.Command, error) {
		old, next := v.Own(subject), v.Own(subject)
		if err := change(v, &next); err != nil || next == old {
			return nil, err
		}
		if err := v.checkWritable(subject); err != nil && next.Mode == old.Mode {
			return nil, err
		}
		return &raftmeta.SetSubjectSettings{Seen: v.SubjectRevision(tenant, subject), Settings: next}, nil
	})
	return err
}
