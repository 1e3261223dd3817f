package main

import (
	"bytes"
	"encoding/csv"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// commandsWithoutData change or show a few settings, or need more than one node. The routes that they call have rows.
const commandsWithoutData = `serve, demo, health, version, completion, man, profile, user, key, acl, quota, tenant, security, cluster, txn,
	saved-search, group alter, group reset, group delete, topic create, topic alter, topic delete, topic delete-records, topic erase,
	schema register, schema check, schema config, schema delete, log level, debug bundle`

// commandsElsewhere move data, and have the benchmarks bench-tier and bench-mirror.
const commandsElsewhere = `backup, mirror`

func commandFeatures() []feature {
	chronik := func(args, reference string, covers ...string) feature {
		f := feature{name: "chronik " + args, reference: reference, most: otherTarget, writes: strings.HasPrefix(args, "produce")}
		for _, command := range covers {
			f.covers = append(f.covers, "chronik "+command)
		}
		f.run = func(c *featureClient) error { return c.chronik(args) }
		if f.writes {
			f.name = strings.Replace(f.name, " scratch-sink", "", 1)
		}
		return f
	}
	named := func(name string, f feature) feature {
		f.name = "chronik " + name
		return f
	}
	kcat := func(name, args string) feature {
		return feature{name: name, reference: name, most: otherTarget, writes: strings.HasPrefix(args, "-P"), run: func(c *featureClient) error {
			return c.command("kcat", "-b "+c.kafka+" "+args)
		}}
	}
	const (
		produce  = "produce scratch-sink "
		lines    = "chronik produce flat.jsonl"
		list     = "chronik topic list"
		exported = "chronik consume --json"
	)
	imported := chronik("schema import export.json", "chronik schema export", "schema import")
	imported.writes = true
	imported.prepare = func(c *featureClient) error {
		var all []string
		for i := range c.subjects() / 10 {
			id := 1_000_000 + c.number*c.subjects() + i
			all = append(all, fmt.Sprintf(`{"subject":"scratch-%d","version":1,"id":%[1]d,"schema":%q}`, id, fmt.Sprintf(`{"type":"fixed","name":"F%d","size":1}`, id)))
		}
		return os.WriteFile(filepath.Join(c.files, "export.json"), []byte(`{"configs":{},"schemas":[`+strings.Join(all, ",")+`]}`), 0o644)
	}
	parsed := feature{name: "POST /_bulk with search.parse", reference: "POST /_bulk", most: otherTarget, flat: true, writes: true}
	parsed.prepare = func(c *featureClient) error {
		return c.chronik("topic create scratch-text --if-not-exists -c search.enable=true -c search.parse=message:combined")
	}
	var access strings.Builder
	for i := range 1000 {
		fmt.Fprintf(&access, createAction+`{"message":"10.0.%d.%d - - [01/Jan/2025:00:%02d:00 +0000] \"GET /orders/%d HTTP/1.1\" 200 %d \"-\" \"%s\""}`+"\n",
			i%7, i%251, i%60, i*7919, 200+i, agents[i%len(agents)])
	}
	parsed.run = sending("POST /scratch-text/_bulk?refresh=true " + access.String())
	dump := feature{name: "chronik log dump", covers: []string{"chronik log dump"}, reference: "chronik consume", most: otherTarget}
	dump.run = func(c *featureClient) error {
		files, _ := filepath.Glob(filepath.Join(c.dataDir, "*", "logs-0*", "*.log")) // the pattern is valid
		if len(files) == 0 {
			return errors.New("no segment file was found")
		}
		return c.command(c.binary, "log dump "+files[0])
	}
	return []feature{
		kcat("kcat -C", "-C -e -q -t logs -X fetch.wait.max.ms=10"), kcat("kcat -C -J", "-C -J -e -q -t logs -X fetch.wait.max.ms=10"),
		kcat("kcat -P", "-P -t scratch-sink -l flat.jsonl -X allow.auto.create.topics=true"),
		named("consume", chronik("consume logs", "kcat -C", "consume")),
		named("consume --json", chronik("consume logs --json", "kcat -C -J")),
		named("consume --verbose", chronik("consume logs --verbose", "kcat -C")),
		named("search --all", chronik("search logs --all", exported, "search")),
		named("search --all --json", chronik("search logs --all --json", exported)),
		chronik("search logs --patterns", list), chronik("topic parse logs message:logfmt", list, "topic parse"),
		chronik("search logs timeout", list), chronik("get docs busy", list, "get"),
		chronik("topic list", list, "topic list"), chronik("topic describe logs", list, "topic describe"), chronik("status", list, "status"),
		chronik("group list", list, "group list"), chronik("group describe readers", list, "group describe"),
		chronik("schema list", list, "schema list"), chronik("schema get s1-value", list, "schema get"),
		chronik("schema export", "chronik schema list", "schema export"), imported, dump, parsed,
		chronik(produce+"flat.jsonl", "kcat -P", "produce"), chronik(produce+"flat.csv", lines), chronik(produce+"flat.json", lines),
		chronik(produce+"export.jsonl --input json", lines), chronik(produce+"flat.jsonl --schema avro", lines),
		chronik(produce+"flat.jsonl --schema protobuf", lines), chronik(produce+"flat.jsonl --schema json", lines),
		chronik(produce+"flat.csv --schema avro", lines),
	}
}

// maxInputLines bounds the files that produce reads, because each run stores them again.
const maxInputLines = 500_000

// flatFields are those of the tracer's lines, with their times renamed. The integers are marked.
var flatFields = strings.Fields("time level service pod region trace_id span_id method path #status #duration_ms client_ip #user_id message")

func flatSchemas() map[string]string {
	var avro, proto, schema []string
	for i, field := range flatFields {
		name, integer := strings.CutPrefix(field, "#")
		types := map[bool][3]string{true: {"long", "int64", "integer"}, false: {"string", "string", "string"}}[integer]
		avro = append(avro, fmt.Sprintf(`{"name":%q,"type":%q}`, name, types[0]))
		proto = append(proto, fmt.Sprintf("%s %s = %d;", types[1], name, i+1))
		schema = append(schema, fmt.Sprintf(`%q:{"type":%q}`, name, types[2]))
	}
	return map[string]string{
		"AVRO":     `{"type":"record","name":"Line","fields":[` + strings.Join(avro, ",") + `]}`,
		"PROTOBUF": `syntax = "proto3"; message Line {` + strings.Join(proto, " ") + `}`,
		"JSON":     `{"type":"object","properties":{` + strings.Join(schema, ",") + `}}`,
	}
}

// writeInputs writes the same lines in each format that produce reads.
func writeInputs(dir string, count int) error {
	var lines, exported, table bytes.Buffer
	rows := csv.NewWriter(&table)
	names := strings.Fields(strings.ReplaceAll(strings.Join(flatFields, " "), "#", ""))
	err := rows.Write(names)
	for offset, line := range tracedLines(count) {
		line = bytes.Replace(line, []byte("@timestamp"), []byte("time"), 1)
		fmt.Fprintf(&lines, "%s\n", line)
		fmt.Fprintf(&exported, `{"topic":"t","partition":0,"offset":%d,"timestamp":%q,"key":null,"value":%q}`+"\n", offset, time.Now().Format(time.RFC3339), line)
		var fields map[string]json.RawMessage
		err = errors.Join(err, json.Unmarshal(line, &fields))
		var row []string
		for _, name := range names {
			row = append(row, strings.Trim(string(fields[name]), `"`))
		}
		err = errors.Join(err, rows.Write(row))
	}
	rows.Flush()
	err = errors.Join(err, os.MkdirAll(dir, 0o755))
	array := "[\n" + strings.ReplaceAll(strings.TrimSpace(lines.String()), "\n", ",\n") + "\n]\n"
	for name, text := range map[string][]byte{"flat.jsonl": lines.Bytes(), "flat.json": []byte(array), "flat.csv": table.Bytes(), "export.jsonl": exported.Bytes()} {
		err = errors.Join(err, os.WriteFile(filepath.Join(dir, name), text, 0o644))
	}
	return err
}
