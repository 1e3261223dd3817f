package schemaregistry

import (
	"cmp"
	"crypto/md5"
	"encoding/json"
	"fmt"
	"math"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/chronik-stream/chronik/internal/base/budget"
	"github.com/chronik-stream/chronik/internal/base/config"
	"github.com/chronik-stream/chronik/internal/base/fair"
	"github.com/chronik-stream/chronik/internal/base/uuid"
	"github.com/chronik-stream/chronik/internal/service/schemaregistry/confluent"
	"github.com/chronik-stream/chronik/raftmeta"
)

func requestOf(t *testing.T, subject, text, members string) Request {
	t.Helper()
	q := Request{Subject: subject, Schema: confluent.Schema{Text: text}, Check: func(View) error { return nil }}
	if err := json.Unmarshal([]byte("{"+members+"}"), &q.Schema); err != nil {
		t.Fatal(err)
	}
	return q
}

func TestWhichVersionARequestMeans(t *testing.T) {
	const owner, rules = `"metadata":{"properties":{"owner":"a"}}`, `"ruleSet":{"domainRules":[{"name":"r"}]}`
	const stored = `{"domainRules":[{"name":"r","kind":"TRANSFORM","mode":"WRITEREAD","disabled":false}]}`
	numbered := func(n int) string { return fmt.Sprintf(`{"properties":{"confluent:version":"%d"}}`, n) }
	record := func(name, field string) string {
		return `{"type":"record","name":"` + name + `","fields":[{"name":"f","type":` + field + `}]}`
	}
	uses := func(references ...string) string { // each is NAME@VERSION, in the subject NAME
		for i, r := range references {
			name, version, _ := strings.Cut(r, "@")
			references[i] = fmt.Sprintf(`{"name":%q,"subject":%[1]q,"version":%s}`, name, version)
		}
		return `"references":[` + strings.Join(references, ",") + "]"
	}
	r, _, _ := registryWithOrder(t)
	for i, c := range []struct {
		subject, text, members string
		version                int32
		isNew                  bool
		annotations            string
	}{
		{"a", `"int"`, owner + "," + rules, 1, true, `{"properties":{"owner":"a"}}` + stored},
		{"a", `"int"`, "", 1, false, `{"properties":{"owner":"a"}}` + stored},
		{"a", `"int"`, `"metadata":null,"ruleSet":` + stored, 1, false, `{"properties":{"owner":"a"}}` + stored},
		{"a", `"long"`, "", 2, true, `{"properties":{"owner":"a"}}` + stored},
		{"a", "", `"metadata":{"properties":{"n":1}}`, 3, true, `{"properties":{"n":"1"}}` + stored},
		{"a", `"long"`, `"ruleSet":{}`, 4, true, `{"properties":{"n":"1"}}{}`},

		{"b", `"int"`, `"metadata":` + numbered(1) + "," + rules, 1, true, numbered(1) + stored},
		{"b", `"long"`, "", 2, true, numbered(2) + stored},
		{"b", `"int"`, "", 1, false, numbered(1) + stored},
		{"b", `"long"`, `"metadata":` + numbered(3), 3, true, numbered(3) + stored},
		{"t-value", order, `"metadata":` + numbered(1), 1, false, ""},
		{"t-value", order, `"version":2`, 2, true, numbered(2)},

		{"Sh", record("Sh", `"int"`), "", 1, true, ""},
		{"Sh", record("Sh", `"long"`), "", 2, true, ""},
		{"A", record("A", `"Sh"`), uses("Sh@1"), 1, true, ""},
		{"A", record("A", record("Sh", `"int"`)), "", 1, false, ""},
		{"A", record("A", record("Sh", `"long"`)), "", 2, true, ""},
		{"B", record("B", `"Sh"`), uses("Sh@2"), 1, true, ""},
		{"both", `["A","B"]`, uses("A@1", "B@1"), 1, true, ""},
		{"both", "[" + record("A", record("Sh", `"int"`)) + "," + record("B", `"Sh"`) + "]", "", 1, false, ""},
	} {
		q := requestOf(t, c.subject, c.text, c.members)
		if one, err := r.Lookup(t.Context(), r.view(""), q, false); !c.isNew && (err != nil || one.Version != c.version) {
			t.Errorf("step %d: the lookup gives %v, %v", i, one, err)
		}
		got, err := r.Register(t.Context(), q)
		if err != nil {
			t.Fatalf("step %d: %v", i, err)
		}
		if got.Version != c.version || got.New != c.isNew || got.Metadata+got.RuleSet != c.annotations {
			t.Errorf("step %d: version %d, new %t, with %s%s", i, got.Version, got.New, got.Metadata, got.RuleSet)
		}
	}
}

func TestGUIDCoversTheBareValues(t *testing.T) {
	r, _, _ := registryWithOrder(t)
	for members, hashed := range map[string]string{
		"":              "",
		`"metadata":{}`: "\x01",
		`"metadata":{"sensitive":["s"],"properties":{"b":"2","a":"1"},"tags":{"f":["Y","X"]}}`: "\x01fXYa1b2s",
		`"ruleSet":{"domainRules":[{"name":"d","type":"CEL","expr":"e","params":{"k":"v"},"disabled":true}],
			"migrationRules":[{"name":"m","mode":"UPGRADE"}]}`: "\x01mTRANSFORMUPGRADEdTRANSFORMWRITEREADCELkve\x01",
	} {
		got, err := r.Register(t.Context(), requestOf(t, fmt.Sprintf("s%x", hashed), `"int"`, members))
		if err != nil || [md5.Size]byte(got.GUID) != md5.Sum([]byte(`"int"`+hashed)) {
			t.Errorf("%s: %v, %v", members, got.Schema, err)
		}
	}
}

func TestATenantLeavesATurnForOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, release := &Registry{parsing: fair.NewPool(maxParsing), parsers: &gates{}}, make(chan struct{})
		defer close(release)
		for range maxParsing {
			go func() { _ = r.inTurn(t.Context(), "loud", func() error { <-release; return nil }) }()
		}
		synctest.Wait()
		if err := r.inTurn(t.Context(), "quiet", func() error { return nil }); err != nil {
			t.Error(err)
		}
	})
}

func TestASchemaThatCanNeverFitIsNotRetried(t *testing.T) {
	r, _, _ := registryWithOrder(t)
	r.o.Budget.Memory = budget.NewPool("test", 1<<20)
	q := requestOf(t, "s", `"int"`, "")
	q.HeldBytes = r.o.Budget.Memory.Largest() - 1
	if _, err := r.Register(t.Context(), q); !confluent.Is(err, confluent.TooLarge) {
		t.Errorf("got %v", err)
	}
}

func TestAnImportedSchemaIsCompatibleWithItself(t *testing.T) {
	const invalid = `{"type":"fixed","name":"a-b","size":1}`
	r, _, _ := registryWithOrder(t)
	err := r.Configure(t.Context(), "", "i", func(_ View, s *raftmeta.SubjectSettings) error {
		s.Mode = confluent.Import
		return nil
	})
	if err == nil {
		_, err = r.Register(t.Context(), requestOf(t, "i", invalid, `"id":9`))
	}
	if err != nil {
		t.Fatal(err)
	}
	for _, version := range []int32{0, 1, Latest} {
		if problems, err := r.Test(t.Context(), requestOf(t, "i", invalid, ""), version); err != nil || problems != nil {
			t.Errorf("version %d: %v, %v", version, problems, err)
		}
	}
	if _, err := r.Test(t.Context(), requestOf(t, "other", invalid, ""), 0); !confluent.Is(err, confluent.InvalidSchema) {
		t.Errorf("as a new schema: %v", err)
	}
}

func TestConcurrentFirstRegistrationsBesideAPromotedMirror(t *testing.T) {
	r, meta, _ := registryWithOrder(t)
	propose := func(cmd raftmeta.Command) raftmeta.Result {
		result, err := meta.Propose(t.Context(), cmd)
		if err != nil {
			t.Fatalf("%T: %v", cmd, err)
		}
		return result
	}
	propose(&raftmeta.InitCluster{ClusterID: uuid.ID{1}})
	broker := propose(&raftmeta.RegisterBroker{
		ID: 1, Incarnation: uuid.ID{1}, StorageIDs: []uuid.ID{{1}}, KafkaHost: "host", KafkaPort: 1, Levels: raftmeta.SupportedLevels,
	})
	propose(&raftmeta.ActivateBroker{ID: 1, Epoch: broker.BrokerEpoch})
	propose(&raftmeta.CreateTopic{ID: uuid.ID{2}, Name: "t", Assignments: [][]int32{{1}}, Config: map[string]string{config.MirrorClusterID: "old"}})

	var winner Registered
	q := requestOf(t, "loser", `"string"`, "")
	q.Check = func(View) (err error) { // it runs after the loser has taken its view
		if winner.Schema == nil {
			winner, err = r.Register(t.Context(), requestOf(t, "winner", `"long"`, ""))
		}
		return err
	}
	loser, err := r.Register(t.Context(), q)
	if err != nil {
		t.Fatal(err)
	}
	if first := idBesideMirrors(uuid.ID{1}, 0); winner.ID != first || loser.ID != first+1 {
		t.Errorf("the ids are %d and %d", winner.ID, loser.ID)
	}
}

func TestClustersWithMirrorsAssignDifferentIDs(t *testing.T) {
	source, target := uuid.ID{1}, uuid.ID{2}
	next := func(cluster uuid.ID, last int32) int32 { return cmp.Or(idBesideMirrors(cluster, last), last+1) }
	var ofSource, ofTarget int32
	taken := map[int32]bool{}
	for round := range 20_000 {
		if round%5000 == 100 { // an import
			ofTarget = max(ofTarget, ofSource)
		}
		if round == 7000 { // in the other direction
			ofSource = max(ofTarget, ofSource)
		}
		ofSource, ofTarget = next(source, ofSource), next(target, ofTarget)
		for _, id := range []int32{ofSource, ofTarget} {
			if id < 1_000_000_000 || taken[id] {
				t.Fatalf("round %d assigns id %d", round, id)
			}
			taken[id] = true
		}
	}
	if id := idBesideMirrors(source, math.MaxInt32); id != 0 {
		t.Errorf("id %d follows the highest one", id)
	}
}
