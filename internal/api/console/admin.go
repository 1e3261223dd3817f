package console

import (
	"context"
	"net/http"
	"reflect"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"
)

type adminAPI struct {
	key     kmsg.Key
	version int16
	access  access
}

// adminAPIs are the Kafka requests that the app may send as JSON, with the field names of package kmsg.
var adminAPIs = []adminAPI{
	{kmsg.CreateTopics, 7, changes},
	{kmsg.DeleteTopics, 5, changes},
	{kmsg.CreatePartitions, 3, changes},
	{kmsg.DescribeConfigs, 4, reads},
	{kmsg.IncrementalAlterConfigs, 1, changes},
	{kmsg.DeleteGroups, 2, changes},
	{kmsg.DescribeACLs, 3, reads},
	{kmsg.CreateACLs, 3, changes},
	{kmsg.DeleteACLs, 3, changes},
	{kmsg.DescribeClientQuotas, 1, reads},
	{kmsg.AlterClientQuotas, 1, changes},
	{kmsg.DescribeUserSCRAMCredentials, 0, reads},
	{kmsg.AlterUserSCRAMCredentials, 0, changes},
	{kmsg.DescribeLogDirs, 4, reads},
	{kmsg.ElectLeaders, 2, changes},
	{kmsg.AlterPartitionAssignments, 0, changes},
}

// adminRequest sends one of adminAPIs to this node, or to the node that the parameter broker names.
func (c *Console) adminRequest(ctx context.Context, q *request) (any, error) {
	api, err := findAdminAPI(q.PathValue("name"))
	if err != nil {
		return nil, err
	}
	if err := q.checkWritable(); err != nil && api.access == changes {
		return nil, err
	}
	broker := int64(c.o.NodeID)
	if given := q.URL.Query().Get("broker"); given != "" {
		broker, err = strconv.ParseInt(given, 10, 32)
		if err != nil {
			return nil, invalid("broker must be the id of a broker")
		}
	}
	req := api.key.Request()
	if err := q.decode(req); err != nil {
		return nil, err
	}
	if create, ok := req.(*kmsg.CreateACLsRequest); ok {
		if err := readPatterns(create); err != nil {
			return nil, err
		}
	}
	req.SetVersion(api.version)
	resp, err := ask[kmsg.Response](ctx, c, q, int32(broker), req)
	if err != nil {
		return nil, err
	}
	if api.access == changes {
		c.fresh.Try(ctx)
	}
	err = firstError(reflect.ValueOf(resp))
	if described, ok := resp.(*kmsg.DescribeACLsResponse); ok {
		return withPatterns(described), err
	}
	return resp, err
}

func findAdminAPI(name string) (adminAPI, error) {
	for _, api := range adminAPIs {
		if api.key.Name() == name {
			return api, nil
		}
	}
	return adminAPI{}, refuse(http.StatusNotFound, "the console does not send %.100s requests", name)
}

// firstError returns the first error code anywhere in a Kafka response.
func firstError(v reflect.Value) error {
	v = reflect.Indirect(v)
	switch v.Kind() {
	case reflect.Struct:
		if code := v.FieldByName("ErrorCode"); code.IsValid() && code.Int() != 0 {
			var message *string
			if field := v.FieldByName("ErrorMessage"); field.IsValid() {
				message = field.Interface().(*string)
			}
			return kafkaError(int16(code.Int()), message)
		}
		for i := range v.NumField() {
			if err := firstError(v.Field(i)); err != nil {
				return err
			}
		}
	case reflect.Slice:
		for i := 0; i < v.Len() && v.Type().Elem().Kind() == reflect.Struct; i++ {
			if err := firstError(v.Index(i)); err != nil {
				return err
			}
		}
	}
	return nil
}
