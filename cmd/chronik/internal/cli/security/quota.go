package security

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-stream/chronik/cmd/chronik/internal/cli/client"
	"github.com/chronik-stream/chronik/cmd/chronik/internal/cmdline"
	"github.com/chronik-stream/chronik/internal/base/principal"
	"github.com/chronik-stream/chronik/internal/base/units"
)

type QuotaCmd struct {
	Set    quotaSetCmd    `cmd:"" help:"Set rate limits for a user, client id or IP address."`
	List   quotaListCmd   `cmd:"" aliases:"ls,get" help:"List the quotas."`
	Delete quotaDeleteCmd `cmd:"" aliases:"rm" help:"Delete all rate limits of a user, client id or IP address."`
}

// quotaEntity selects the user, client or address that a quota applies to.
type quotaEntity struct {
	Principal string `arg:"" optional:"" name:"user" complete:"user" help:"User name; * sets the default for each user."`
	ClientID  string `help:"Client id, of that user if one is given; * sets the default." placeholder:"ID" env:"-"`
	IP        string `name:"ip" help:"IP address; * sets the default for each address." placeholder:"ADDRESS" env:"-"`
}

// parts returns the entity in Kafka's form, where a default has no name.
func (e *quotaEntity) parts() (parts []kmsg.AlterClientQuotasRequestEntryEntity, err error) {
	for _, p := range [][2]string{{"user", strings.TrimPrefix(e.Principal, "User:")}, {"client-id", e.ClientID}, {"ip", e.IP}} {
		switch p[1] {
		case "":
		case "*":
			parts = append(parts, kmsg.AlterClientQuotasRequestEntryEntity{Type: p[0]})
		default:
			parts = append(parts, kmsg.AlterClientQuotasRequestEntryEntity{Type: p[0], Name: &p[1]})
		}
	}
	if len(parts) == 0 {
		return nil, cmdline.WrongUse("name a user, --client-id or --ip")
	}
	return parts, nil
}

type quotaSetCmd struct {
	client.Flags
	quotaEntity
	ProducerByteRate       string `help:"Produced bytes per second, such as 10MB. For every limit, none removes it." placeholder:"BYTES" env:"-"`
	ConsumerByteRate       string `help:"Consumed bytes per second." placeholder:"BYTES" env:"-"`
	RequestPercentage      string `help:"Request time on each node, in percent of one core." placeholder:"PERCENT" env:"-"`
	ControllerMutationRate string `help:"Partitions created and deleted per second." placeholder:"NUMBER" env:"-"`
	ConnectionCreationRate string `help:"New connections per second from an IP address to each node." placeholder:"NUMBER" env:"-"`
}

func (c *quotaSetCmd) Run(a *client.App) error {
	var ops []kmsg.AlterClientQuotasRequestEntryOp
	for _, l := range [][2]string{
		{"producer_byte_rate", c.ProducerByteRate}, {"consumer_byte_rate", c.ConsumerByteRate}, {"request_percentage", c.RequestPercentage},
		{"controller_mutation_rate", c.ControllerMutationRate}, {"connection_creation_rate", c.ConnectionCreationRate},
	} {
		if l[1] == "" {
			continue
		}
		op, err := quotaOp(l[0], l[1])
		if err != nil {
			return err
		}
		ops = append(ops, op)
	}
	if len(ops) == 0 {
		return cmdline.WrongUse("give at least one limit, such as --producer-byte-rate; see --help")
	}
	return c.alter(a, &c.Flags, ops, "Set.")
}

func quotaOp(key, text string) (op kmsg.AlterClientQuotasRequestEntryOp, err error) {
	op.Key = key
	if text == "none" {
		op.Remove = true
		return op, nil
	}
	if size, ok := units.Size(text); ok && strings.HasSuffix(key, "byte_rate") {
		op.Value = float64(size)
		return op, nil
	}
	op.Value, err = strconv.ParseFloat(strings.TrimSuffix(text, "%"), 64)
	if err != nil {
		return op, cmdline.WrongUse("%s: %q is not a number", key, text)
	}
	return op, nil
}

// alter changes the quota of the entity.
func (e *quotaEntity) alter(a *client.App, flags *client.Flags, ops []kmsg.AlterClientQuotasRequestEntryOp, done string) error {
	parts, err := e.parts()
	if err != nil {
		return err
	}
	return flags.OnCluster(a, func(ctx context.Context, cl *kgo.Client) error {
		req := kmsg.NewPtrAlterClientQuotasRequest()
		req.Entries = []kmsg.AlterClientQuotasRequestEntry{{Entity: parts, Ops: ops}}
		resp, err := req.RequestWith(ctx, cl)
		if err != nil {
			return err
		}
		for _, entry := range resp.Entries {
			if err := kerr.ErrorForCode(entry.ErrorCode); err != nil {
				return client.Detailed(err, client.StringOf(entry.ErrorMessage))
			}
		}
		if a.JSON {
			return a.PrintJSON(map[string]int{"altered": len(resp.Entries)})
		}
		_, err = fmt.Fprintln(a.Stdout, done)
		return err
	})
}

// quotaLine is a quota as the CLI prints it. "*" means the default, and "" means that the entity lacks that part.
type quotaLine struct {
	User     string             `json:"user,omitempty"`
	ClientID string             `json:"client_id,omitempty"`
	IP       string             `json:"ip,omitempty"`
	Limits   map[string]float64 `json:"limits"`
}

type quotaListCmd struct {
	client.Flags
	Principal string `arg:"" optional:"" name:"user" complete:"user" help:"List only the quotas of this user."`
}

func (c *quotaListCmd) Run(a *client.App) error {
	req := kmsg.NewPtrDescribeClientQuotasRequest()
	if c.Principal != "" {
		match := kmsg.DescribeClientQuotasRequestComponent{EntityType: "user", MatchType: kmsg.QuotasMatchTypeDefault}
		if name := strings.TrimPrefix(c.Principal, "User:"); name != "*" {
			match.MatchType, match.Match = kmsg.QuotasMatchTypeExact, &name
		}
		req.Components = append(req.Components, match)
	}
	return c.OnCluster(a, func(ctx context.Context, cl *kgo.Client) error {
		resp, err := req.RequestWith(ctx, cl)
		if err != nil {
			return err
		}
		if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
			return client.Detailed(err, client.StringOf(resp.ErrorMessage))
		}
		lines := []quotaLine{}
		for _, entry := range resp.Entries {
			lines = append(lines, lineOfQuota(&entry))
		}
		slices.SortFunc(lines, func(x, y quotaLine) int {
			return slices.Compare([]string{x.User, x.ClientID, x.IP}, []string{y.User, y.ClientID, y.IP})
		})
		if a.JSON {
			return a.PrintJSON(lines)
		}
		t := client.NewTable("USER", "CLIENT ID", "ADDRESS", "LIMIT", "A SECOND")
		for _, l := range lines {
			for _, key := range slices.Sorted(maps.Keys(l.Limits)) {
				t.Add(principal.Show(l.User), principal.Show(l.ClientID), l.IP, key, strconv.FormatFloat(l.Limits[key], 'f', -1, 64))
			}
		}
		return a.PrintTable(t)
	})
}

func lineOfQuota(entry *kmsg.DescribeClientQuotasResponseEntry) quotaLine {
	l := quotaLine{Limits: map[string]float64{}}
	for _, part := range entry.Entity {
		name := "*"
		if part.Name != nil {
			name = *part.Name
		}
		switch part.Type {
		case "user":
			l.User = name
		case "client-id":
			l.ClientID = name
		case "ip":
			l.IP = name
		}
	}
	for _, v := range entry.Values {
		l.Limits[v.Key] = v.Value
	}
	return l
}

type quotaDeleteCmd struct {
	client.Flags
	client.ConfirmFlags
	quotaEntity
}

func (c *quotaDeleteCmd) Question() string {
	return "Delete the quota of " + strings.Join(strings.Fields(c.Principal+" "+c.ClientID+" "+c.IP), ", ")
}

// exists fails if the entity is known to have no quota. Kafka's API deletes one that is not there without an error.
func (c *quotaDeleteCmd) exists(a *client.App) error {
	parts, err := c.parts()
	if err != nil {
		return err
	}
	req := kmsg.NewPtrDescribeClientQuotasRequest()
	req.Strict = true
	for _, p := range parts {
		match := kmsg.DescribeClientQuotasRequestComponent{EntityType: p.Type, MatchType: kmsg.QuotasMatchTypeExact, Match: p.Name}
		if p.Name == nil {
			match.MatchType = kmsg.QuotasMatchTypeDefault
		}
		req.Components = append(req.Components, match)
	}
	return c.InTime(a, func(ctx context.Context, cl *kgo.Client) error {
		resp, err := req.RequestWith(ctx, cl)
		if err == nil && resp.ErrorCode == 0 && len(resp.Entries) == 0 {
			return errors.New("no quota matches, so nothing was deleted. `chronik quota list` shows the quotas")
		}
		return err
	})
}

func (c *quotaDeleteCmd) Run(a *client.App) error {
	if err := c.exists(a); err != nil {
		return err
	}
	var ops []kmsg.AlterClientQuotasRequestEntryOp
	for _, key := range []string{"producer_byte_rate", "consumer_byte_rate", "request_percentage", "controller_mutation_rate", "connection_creation_rate"} {
		ops = append(ops, kmsg.AlterClientQuotasRequestEntryOp{Key: key, Remove: true})
	}
	return c.alter(a, &c.Flags, ops, "Deleted.")
}
