package topics

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"strings"

	"github.com/dustin/go-humanize/english"

	"github.com/chronik-stream/chronik/cmd/chronik/internal/cli/client"
	"github.com/chronik-stream/chronik/cmd/chronik/internal/cli/search"
	"github.com/chronik-stream/chronik/cmd/chronik/internal/cmdline"
	"github.com/chronik-stream/chronik/index/mapping"
)

type topicParseCmd struct {
	client.Flags
	client.HTTPOnly
	Name      string `arg:"" complete:"topic" help:"Name of the topic."`
	Rule      string `arg:"" optional:"" help:"Value of search.parse to try, such as _value:combined. Default: a suggestion."`
	TimeField string `help:"Value of search.time.field to try." env:"-" placeholder:"FIELD"`
	TimeZone  string `help:"Value of search.time.zone to try, such as Europe/Berlin." env:"-" placeholder:"ZONE"`
	Query     string `short:"q" help:"Try the rule on the records that match this query. Default: all." env:"-"`
	Max       int    `short:"n" default:"100" help:"Number of records to try, newest first; 500 at most. Default: ${default}." env:"-"`
}

// Help returns the text that --help prints in addition to the flags.
func (*topicParseCmd) Help() string {
	return `This command changes nothing. It prints the command that applies the rule to all records of the topic, old and new.

  chronik topic parse nginx
  chronik topic parse docker log:logfmt --time-field time
  chronik topic parse auth '_value:syslog,message:grok(from %{IP:client})' -q 'Failed'

A rule is a list of FIELD:FORMAT, where _value is a record that is not JSON. The formats are json, logfmt, combined,
syslog, cri, dissect(PATTERN) and grok(PATTERN).`
}

// parsePreview is the response of _chronik/parse.
type parsePreview struct {
	mapping.ParseRules
	Current mapping.ParseRules `json:"current"`
	Records []struct {
		Partition int32           `json:"partition"`
		Offset    int64           `json:"offset"`
		Value     string          `json:"value"`
		Fields    json.RawMessage `json:"fields,omitempty"`
		Fits      bool            `json:"fits"`
		Unparsed  []string        `json:"unparsed,omitempty"`
		Time      string          `json:"time,omitempty"`
		Local     bool            `json:"local,omitempty"`
	} `json:"records"`
}

func (c *topicParseCmd) Run(a *client.App) error {
	if c.TimeZone != "" && c.TimeField == "" {
		return cmdline.WrongUse("--time-zone needs --time-field")
	}
	values := url.Values{"wait": {"hw"}}
	query := search.Cmd{Flags: c.Flags, HTTPOnly: c.HTTPOnly, Query: c.Query}
	if err := query.ReadQuery(a, values); err != nil {
		return err
	}
	body := map[string]any{"search": map[string]any{
		"size": c.Max, "sort": []map[string]string{{search.RecordTime: "desc"}, {"_offset": "desc"}}, "track_total_hits": false,
	}}
	if c.Rule != "" || c.TimeField != "" {
		maps.Copy(body, map[string]any{"parse": c.Rule, "time_field": c.TimeField, "time_zone": c.TimeZone})
	}
	var p parsePreview
	path := fmt.Sprintf("/%s/_chronik/parse?%s", url.PathEscape(c.Name), values.Encode())
	if err := c.Send(a.Ctx, c.Timeout, http.MethodPost, path, body, &p); err != nil {
		return c.Explained(a.Ctx, c.Timeout, c.Name, err)
	}
	switch {
	case a.JSON:
		return a.PrintJSON(p)
	case len(p.Records) == 0:
		return errors.New("found no record to try the rule on")
	case p.Parse == "" && p.TimeField == "":
		return fmt.Errorf("no known format fits these records. Try a pattern, such as:\n\n  chronik topic parse %s %s",
			client.ShellQuoted(c.Name), "'_value:dissect(%{time} %{level} %{message})'")
	}
	p.print(a, c.Name)
	return nil
}

// print shows a few records of each outcome, and then the totals.
func (p *parsePreview) print(a *client.App, topic string) {
	const examples, width = 2, 400
	shown := map[string]int{}
	var fit, timed, local int
	for _, r := range p.Records {
		problem := ""
		switch {
		case len(r.Unparsed) > 0:
			problem = strings.Join(r.Unparsed, ", ") + " does not fit"
		case !r.Fits && p.Parse != "":
			problem = "it has no text in the fields that the rule names"
		default:
			fit++
		}
		if r.Time != "" {
			timed++
		}
		if r.Local {
			local++
		}
		shown[problem]++
		if shown[problem] > examples {
			continue
		}
		fmt.Fprintf(a.Stdout, "%d:%d  %s\n", r.Partition, r.Offset, client.Escape(fmt.Sprintf("%.*s", width, r.Value), ""))
		for _, line := range []string{string(r.Fields), problem} {
			if line != "" {
				fmt.Fprintf(a.Stdout, "  -> %s\n", client.Escape(fmt.Sprintf("%.*s", 2*width, line), ""))
			}
		}
	}
	command := "chronik topic alter " + client.ShellQuoted(topic)
	fmt.Fprintln(a.Stdout)
	if p.Parse != "" {
		fmt.Fprintf(a.Stdout, "The rule fits %d of %s.\n", fit, english.Plural(len(p.Records), "record", ""))
		command += " --set " + client.ShellQuoted("search.parse="+p.Parse)
	}
	if p.TimeField != "" {
		fmt.Fprintf(a.Stdout, "The field %s has a time in %d of %d.\n", a.Inline(p.TimeField), timed, len(p.Records))
		command += " --set " + client.ShellQuoted("search.time.field="+p.TimeField)
	}
	if p.Parse != "" && fit == 0 {
		return
	}
	if p.Parse != "" && p.Current.Parse != "" && p.Parse != p.Current.Parse {
		fmt.Fprintf(a.Stdout, "It would replace the topic's rule, which is %s.\n", a.Inline(client.ShellQuoted(p.Current.Parse)))
	}
	switch {
	case p.TimeZone != "":
		command += " --set " + client.ShellQuoted("search.time.zone="+p.TimeZone)
	case local > 0:
		fmt.Fprintf(a.Stdout, "%d of them name no time zone, and are read as UTC. If they are local, add --time-zone, or alerts will miss them.\n", local)
	case p.TimeField == "":
		fmt.Fprintln(a.Stdout, "Records keep the time that they have now. To take it from a field, add --time-field, and --time-zone for local times.")
	}
	fmt.Fprintf(a.Stdout, "To apply this to old and new records, run:\n\n  %s\n", a.Inline(command))
}
