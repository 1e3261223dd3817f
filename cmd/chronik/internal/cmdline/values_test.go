package cmdline

import (
	"reflect"
	"testing"
)

func TestURLsOfNodes(t *testing.T) {
	for text, want := range map[string]string{
		"http://a:1": "http://a:1", "https://proxy/x/": "https://proxy/x/", "127.0.0.1:6092": "http://127.0.0.1:6092", "localhost:1/": "http://localhost:1",
		"node1": "http://node1:6092", "[::1]:1": "http://[::1]:1", "[::1]": "http://[::1]:6092", ":6092": "http://:6092",
	} {
		if got := NodeURL(text); got != want {
			t.Errorf("%s is %s, want %s", text, got, want)
		}
	}
}

func TestSemicolonsInConfigValues(t *testing.T) {
	for text, want := range map[string]map[string]string{
		"a=1;b=2":                            {"a": "1", "b": "2"},
		"super.users=User:a;User:CN=b;c=3":   {"super.users": "User:a;User:CN=b", "c": "3"},
		`super.users=User:a\;User:b;other=x`: {"super.users": "User:a;User:b", "other": "x"},
	} {
		var got map[string]string
		if err := readPairs(text, reflect.ValueOf(&got).Elem()); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: %v, %v", text, got, err)
		}
	}
}
