package serde

import (
	"encoding/json"
	"fmt"
	"math/big"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/chronik-stream/chronik/internal/testkit/testutil"
)

const (
	centsType   = `{"type":"bytes","name":"org.apache.kafka.connect.data.Decimal","parameters":{"scale":"2"},"field":"v"}`
	dayType     = `{"type":"int32","name":"io.debezium.time.Date","field":"v"}`
	numericType = `{"type":"struct","name":"io.debezium.data.VariableScaleDecimal","fields":[]}`
)

func envelope(schema, payload string) string {
	return fmt.Sprintf(`{"schema":%s,"payload":%s}`, schema, payload)
}

// unwrapped returns the text of a value as it is searched, or "malformed".
func unwrapped(t testing.TB, d *Decoder, value string) string {
	e, ok := OpenEnvelope([]byte(value))
	if !ok {
		return value
	}
	switch text, problem, err := d.Unwrap(e); {
	case err != nil:
		t.Fatal(err)
	case problem != "":
		return "malformed"
	case text != nil:
		return string(text)
	}
	return value
}

// payloads has schemas, payloads, and what becomes of those.
var payloads = [][3]string{
	{centsType, `"fQ=="`, `1.25`},
	{centsType, `"\/w=="`, `-0.01`},
	{centsType, `1.25`, `1.25`},
	{centsType, `null`, `null`},
	{dayType, `20000`, `"2024-10-04"`},
	{`{"type":"int64","name":"io.debezium.time.MicroTimestamp"}`, `1500`, `"1970-01-01T00:00:00.0015Z"`},
	{`{"type":"int64","name":"io.debezium.time.Date"}`, `7`, `7`},
	{`{"type":"bytes"}`, `"fQ=="`, `"fQ=="`},
	{numericType, `{"scale":1,"value":"fQ=="}`, `12.5`},
	{`{"type":"struct","fields":[` + centsType + `]}`, `{ "a": [1, 2], "\u0076": "fQ==" }`, `{"a":[1, 2],"\u0076":1.25}`},
	{`{"type":"struct","fields":[` + centsType + `]}`, `{}`, `{}`},
	{`{"type":"array","optional":true,"items":` + dayType + `}`, `[0,null]`, `["1970-01-01",null]`},
	{`{"type":"map","keys":{"type":"string"},"values":` + centsType + `}`, `{"a":"fQ=="}`, `{"a":1.25}`},
	{`{"type":"map","keys":` + dayType + `,"values":` + centsType + `}`, `[[0,"fQ=="]]`, `[["1970-01-01",1.25]]`},
	{
		`{"type":"struct","name":"shop.Envelope","fields":[{"type":"int64","field":"ts_ms"},{"type":"int64","field":"id"}]}`,
		`{"ts_ms":1000,"id":1000}`, `{"ts_ms":"1970-01-01T00:00:01Z","id":1000}`,
	},
}

func TestEnvelopeGivesItsPayloadTheTypesOfItsSchema(t *testing.T) {
	d := NewDecoder(nil, nil)
	for _, c := range payloads {
		for _, value := range []string{envelope(c[0], c[1]), fmt.Sprintf(" {\n\"payload\": %s,\n\"schema\": %s}\n", c[1], c[0])} {
			if got, want := unwrapped(t, d, value), `{"payload":`+c[2]+`}`; got != want {
				t.Errorf("%s: got %s, want %s", value, got, want)
			}
		}
	}
}

func TestOtherJSONIsNoEnvelope(t *testing.T) {
	d := NewDecoder(nil, nil)
	for _, value := range []string{
		"", "text", "{}", `{"payload":1}`, envelope("null", "1"), envelope(`"v1"`, "1"), envelope(`{"version":2}`, "1"),
		envelope(`{"type":"object","properties":{}}`, "{}"), envelope(`{"type":"string"}`, `"a"`), envelope(dayType, `1,"more":2`),
		envelope(dayType, "1") + "x", envelope(dayType, `1,"payload":2`),
	} {
		if got := unwrapped(t, d, value); got != value {
			t.Errorf("%s became %s", value, got)
		}
	}
}

func TestPayloadThatContradictsItsSchemaIsMalformed(t *testing.T) {
	d := NewDecoder(nil, nil)
	for _, value := range []string{
		envelope(centsType, `"1.25"`), envelope(centsType, `true`), envelope(centsType, `""`), envelope(dayType, `"today"`),
		envelope(dayType, `4000000000`), envelope(numericType, `{"scale":1}`), envelope(numericType, `[]`),
		envelope(strings.Replace(centsType, "scale", "other", 1), `"fQ=="`), envelope(`{"type":"struct","fields":[`+dayType+`]}`, `[1]`),
	} {
		if got := unwrapped(t, d, value); got != "malformed" {
			t.Errorf("%s became %s", value, got)
		}
	}
}

func TestEnvelopeKeepsEveryDigitOfADecimal(t *testing.T) {
	d := NewDecoder(nil, nil)
	rapid.Check(t, func(rt *rapid.T) {
		unscaled := rapid.SliceOfN(rapid.Byte(), 1, 40).Draw(rt, "unscaled")
		n := new(big.Int).SetBytes(unscaled)
		if unscaled[0] >= 0x80 {
			n.Sub(n, new(big.Int).Lsh(big.NewInt(1), uint(8*len(unscaled))))
		}
		payload, _ := json.Marshal(unscaled)
		want := `{"payload":` + new(big.Rat).SetFrac(n, big.NewInt(100)).FloatString(2) + `}`
		if got := unwrapped(t, d, envelope(centsType, string(payload))); got != want {
			rt.Fatalf("got %s, want %s", got, want)
		}
	})
}

func FuzzEnvelope(f *testing.F) {
	for _, c := range payloads {
		f.Add([]byte(envelope(c[0], c[1])))
	}
	testutil.Fuzz(f, func(t *testing.T, value []byte) {
		got := unwrapped(t, NewDecoder(nil, nil), string(value))
		if got != string(value) && got != "malformed" && !json.Valid([]byte(got)) {
			t.Errorf("%q became %q", value, got)
		}
	})
}
