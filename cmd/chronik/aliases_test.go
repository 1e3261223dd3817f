package main

import (
	"strings"
	"testing"
)

func TestSyntaxOfOtherTools(t *testing.T) {
	var c cli
	app := newParser(&c, nil, nil).Model
	for typed, want := range map[string]string{
		"help": "--help", "help topic create": "topic create --help", "get topics": "topics get", "describe topic t": "topic describe t",
		"create topic t --partitions 3": "topic create t --partitions 3", "consume --json --topic t --from-beginning": "consume t --json",
		"topic create --partitions 3 --topic=t": "topic create t --partitions 3",
		// these are right
		"topic list": "topic list", "produce help": "produce help", "consume topic": "consume topic", "group reset g --topic t --to latest": "group reset g --topic t --to latest",
		"search topic list": "search topic list", "": "", "--json -- topic list": "--json -- topic list",
		"get users u1": "get users u1", "get acls k --hex": "get acls k --hex", "get -- acls k": "get -- acls k",
		"produce t --key-separator --format json": "produce t --key-separator --format json", "consume t --format json": "consume t --format json",
		// get is a verb wherever it was one before it became a command
		"get topics -b h --json": "topics get -b h --json", "get acls alice": "acls get alice", "get schema s 1": "schema get s 1",
		// rpk
		"-b prod topic delete t --brokers=dev": "topic delete t --brokers=dev", "-b h produce t --key-separator -b": "produce -b h t --key-separator -b",
		"--json topic list": "topic list --json", "-b h cluster --user=u config get x": "cluster config get -b h --user=u x",
		"-bh --profile topic get topics": "topics get -bh --profile topic", "-b h nonsense": "nonsense", "-b h help topic": "topic --help",
		"topic -b h produce t": "produce -b h t", "topic create consume": "topic create consume", "help topic consume": "consume --help",
		"--brokers h consume --topic t": "consume t --brokers h", "group list --format json": "group list --json",
	} {
		if got := strings.Join(translateSyntax(app, strings.Fields(typed)), " "); got != want {
			t.Errorf("%s becomes %s, want %s", typed, got, want)
		}
	}
}
