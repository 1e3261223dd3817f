package principal

import "testing"

func TestNames(t *testing.T) {
	const several = `RULE:^CN=(.*?),OU=jobs.*$/$1/, RULE:CN=(.*?),OU=(.*?),O=.*/$1@$2/L,` + "\r\n DEFAULT"
	for _, c := range []struct{ rules, subject, want string }{
		{several, "CN=Billing,OU=jobs,O=Shop", "Billing"},
		{several, "CN=Alice,OU=Staff,O=Shop", "alice@staff"},
		{several, "CN=bob", "CN=bob"},
		{`RULE:CN=(.*)/$1x$12$2\$1/U`, "CN=a", "AXA2$2$1"},
		{`RULE:CN=(?<host>.*)\/(.{1,2})/$2\/${host}/`, "CN=a/b", "b/a"},
		{`RULE:CN=a|CN=b/root/`, "CN=ab", ""},
		{`RULE:CN=(.*)/$1/,DEFAULT`, "CN=@local", ""},
		{`RULE:CN=(.*)/$1/,DEFAULT`, "CN=", ""},
	} {
		rules, err := Parse(c.rules)
		if got, ok := rules.Name(c.subject); err != nil || ok != (c.want != "") || ok && got != c.want {
			t.Errorf("%s makes %q of %s (%v, %v), want %q", c.rules, got, c.subject, ok, err, c.want)
		}
	}
}

func TestWrongRules(t *testing.T) {
	for _, text := range []string{"", "default", "DEFAULT DEFAULT", "RULE:a/b", "RULE:a/b/X", "RULE:a)|(b/c/", "RULE:(?=a)/b/"} {
		if _, err := Parse(text); err == nil {
			t.Errorf("%q is taken", text)
		}
	}
}
