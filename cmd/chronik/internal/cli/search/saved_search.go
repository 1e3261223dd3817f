package search

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/chronik-stream/chronik/cmd/chronik/internal/cli/client"
)

type SavedSearchCmd struct {
	Save      savedSaveCmd      `cmd:"" aliases:"create" help:"Save a search, or replace the one with that name."`
	List      savedListCmd      `cmd:"" help:"List saved searches with their last counts and states."`
	Describe  savedDescribeCmd  `cmd:"" aliases:"show" help:"Show a saved search and its last count."`
	Rule      savedRuleCmd      `cmd:"" help:"Print the Prometheus alert rule for a saved search."`
	Delete    savedDeleteCmd    `cmd:"" help:"Delete a saved search."`
	Silence   savedSilenceCmd   `cmd:"" help:"Stop the messages of an alert for a time."`
	Unsilence savedUnsilenceCmd `cmd:"" help:"End the silence of an alert."`
	Targets   savedTargetsCmd   `cmd:"" help:"List the targets that alerts can notify."`
	Test      savedTestCmd      `cmd:"" help:"Send a test message to a target."`
}

// savedSearch is what the command line needs of GET /v1/searches/{name}.
type savedSearch struct {
	Name, Query, Window, Owner string
	By, Notify, State          string
	Above, Below               *int64
	SilencedUntil              time.Time `json:"silenced_until"`
	Topics, Columns            []string
	TimeField                  string `json:"time_field"`
	AlertRule                  string `json:"alert_rule"`
	Last                       *struct {
		Count          *int64
		Error, Warning string
		Alerts         []struct {
			Value string
			Count *int64
			Since time.Time
		}
		Delivery struct {
			Queued int
			Error  string
		}
	} `json:"last_evaluation"`
}

func (s *savedSearch) matches() string {
	switch {
	case s.Last == nil:
		return "-"
	case s.Last.Count == nil:
		return "unknown: " + s.Last.Error
	case s.Last.Warning != "":
		return fmt.Sprintf("%d, but %s", *s.Last.Count, s.Last.Warning)
	}
	return fmt.Sprint(*s.Last.Count)
}

// alert returns the flags that make an alert of the search, or "".
func (s *savedSearch) alert() string {
	var flags []string
	if s.Above != nil {
		flags = append(flags, fmt.Sprint("--above ", *s.Above))
	}
	if s.Below != nil {
		flags = append(flags, fmt.Sprint("--below ", *s.Below))
	}
	if s.By != "" {
		flags = append(flags, "--by "+s.By)
	}
	if s.Notify != "" {
		flags = append(flags, "--notify "+s.Notify)
	}
	return strings.Join(flags, " ")
}

func (s *savedSearch) state() string {
	state := cmp.Or(s.State, "-")
	if s.Last != nil && s.By != "" && len(s.Last.Alerts) > 0 {
		state += fmt.Sprintf(" (%d)", len(s.Last.Alerts))
	}
	if !s.SilencedUntil.IsZero() {
		state += ", silenced until " + s.SilencedUntil.Format(time.RFC3339)
	}
	if s.Last != nil && s.Last.Delivery.Error != "" {
		state += fmt.Sprintf(", cannot send (%d queued): %s", s.Last.Delivery.Queued, s.Last.Delivery.Error)
	}
	return state
}

type savedFlags struct {
	client.Flags
	client.HTTPOnly
}

// ask sends a request for one search, or for all without a name. With --json it prints the response, and done is true.
func (f *savedFlags) ask(a *client.App, method, name string, body, into any) (done bool, err error) {
	return f.askRoute(a, method, strings.TrimSuffix("/v1/searches/"+url.PathEscape(name), "/"), body, into)
}

func (f *savedFlags) askRoute(a *client.App, method, path string, body, into any) (done bool, err error) {
	var response json.RawMessage
	if err := f.Send(a.Ctx, f.Timeout, method, path, body, &response); err != nil {
		return true, err
	}
	if a.JSON {
		return true, a.PrintJSON(response)
	}
	err = json.Unmarshal(response, into)
	return err != nil, err
}

type savedSaveCmd struct {
	savedFlags
	Name      string   `arg:"" help:"Name of the search."`
	Topic     string   `arg:"" complete:"topic" help:"Topic to search; several as a,b or with *."`
	Query     string   `arg:"" optional:"" help:"Query, such as 'level:error timeout'. All words are required."`
	Window    string   `help:"Count the matches of this period every minute, for alerts. From 1m to 24h. Default: 5m for an alert, else none." env:"-" placeholder:"DURATION"`
	Above     *int64   `help:"Alert while more records than this match. Default: 0, with --by or --notify." env:"-" placeholder:"N" xor:"threshold"`
	Below     *int64   `help:"Alert while fewer records than this match; 1 finds a source that has gone silent." env:"-" placeholder:"N" xor:"threshold"`
	By        string   `help:"Count each value of this field separately, with an alert of its own." env:"-" placeholder:"FIELD"`
	Notify    string   `help:"Send messages to this target: NAME for the file NAME.yaml in the nodes' --notify-targets." env:"-" placeholder:"TARGET"`
	TimeField string   `help:"Field that the window applies to. Default: @timestamp." env:"-" placeholder:"FIELD"`
	Column    []string `help:"Field that the console shows as a column. Can be repeated." env:"-" placeholder:"FIELD"`
}

func (c *savedSaveCmd) Run(a *client.App) error {
	body := map[string]any{
		"topics": strings.Split(client.LiteralTopic(c.Topic), ","), "query": c.Query, "columns": c.Column, "window": c.Window, "time_field": c.TimeField,
		"above": c.Above, "below": c.Below, "by": c.By, "notify": c.Notify,
	}
	alerts := c.Above != nil || c.Below != nil || c.By != "" || c.Notify != ""
	var old savedSearch
	if c.Notify == "" {
		_ = c.Send(a.Ctx, c.Timeout/4, http.MethodGet, "/v1/searches/"+url.PathEscape(c.Name), nil, &old) // there may be none
	}
	done, err := c.ask(a, http.MethodPut, c.Name, body, new(savedSearch))
	if err == nil && old.Notify != "" {
		a.Note("warning", fmt.Sprintf("the search had a target, and its messages have now stopped; to keep them, save it again with --window %s %s", old.Window, old.alert()))
	} else if err == nil && old.Window != "" && c.Window == "" && !alerts {
		a.Note("warning", fmt.Sprintf("the search had a window, and its alert has now stopped; to keep it, save it again with --window %s", old.Window))
	}
	if done {
		return err
	}
	_, err = fmt.Fprintf(a.Stdout, "Saved search %s.\n", c.Name)
	return err
}

type savedListCmd struct{ savedFlags }

func (c *savedListCmd) Run(a *client.App) error {
	var list struct{ Searches []savedSearch }
	if done, err := c.ask(a, http.MethodGet, "", nil, &list); done {
		return err
	}
	t := client.NewTable("NAME", "TOPICS", "QUERY", "WINDOW", "MATCHES", "STATE")
	for _, s := range list.Searches {
		t.Add(s.Name, strings.Join(s.Topics, ","), s.Query, cmp.Or(s.Window, "-"), s.matches(), s.state())
	}
	return a.PrintTable(t)
}

type savedDescribeCmd struct {
	savedFlags
	Name string `arg:"" help:"Name of the search."`
}

func (c *savedDescribeCmd) Run(a *client.App) error {
	var s savedSearch
	if done, err := c.ask(a, http.MethodGet, c.Name, nil, &s); done {
		return err
	}
	for _, line := range [][2]string{
		{"Name", s.Name}, {"Owner", s.Owner}, {"Topics", strings.Join(s.Topics, ",")}, {"Query", s.Query},
		{"Columns", strings.Join(s.Columns, ",")}, {"Window", s.Window}, {"Time field", s.TimeField}, {"Matches", s.matches()},
		{"Alert", s.alert()}, {"State", s.state()},
	} {
		fmt.Fprintf(a.Stdout, "%-12s%s\n", line[0]+":", a.Inline(cmp.Or(line[1], "-")))
	}
	if s.Last == nil || len(s.Last.Alerts) == 0 {
		return nil
	}
	t := client.NewTable("FIRING", "MATCHES", "SINCE")
	for _, alert := range s.Last.Alerts {
		count := "unknown"
		if alert.Count != nil {
			count = fmt.Sprint(*alert.Count)
		}
		t.Add(cmp.Or(alert.Value, s.Name), count, alert.Since.Format(time.RFC3339))
	}
	fmt.Fprintln(a.Stdout)
	return a.PrintTable(t)
}

type savedRuleCmd savedDescribeCmd

func (c *savedRuleCmd) Run(a *client.App) error {
	var s savedSearch
	if done, err := c.ask(a, http.MethodGet, c.Name, nil, &s); done {
		return err
	}
	if s.AlertRule == "" {
		return fmt.Errorf("saved search %s has no window, so it has no metric: save it again with --window 5m", c.Name)
	}
	_, err := io.WriteString(a.Stdout, s.AlertRule)
	return err
}

type savedDeleteCmd struct {
	savedFlags
	client.ConfirmFlags
	Name string `arg:"" help:"Name of the search."`
}

func (c *savedDeleteCmd) Question() string { return "Delete saved search " + c.Name }

func (c *savedDeleteCmd) Run(a *client.App) error {
	if done, err := c.ask(a, http.MethodDelete, c.Name, nil, new(struct{})); done {
		return err
	}
	_, err := fmt.Fprintf(a.Stdout, "Deleted saved search %s.\n", c.Name)
	return err
}
