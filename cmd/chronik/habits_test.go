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
		"search topic list": "search topic list", "--json topic list": "--json topic list", "": "",
	} {
		if got := strings.Join(translateSyntax(app, strings.Fields(typed)), " "); got != want {
			t.Errorf("%s becomes %s, want %s", typed, got, want)
		}
	}
}
