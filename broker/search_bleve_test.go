package broker

import (
	"testing"

	"github.com/blevesearch/bleve/v2/document"
	"github.com/blevesearch/bleve/v2/index/scorch"
	bleveapi "github.com/blevesearch/bleve_index_api"
)

// TestEmbeddingProgramKeepsBlevesDefaults writes a Bleve index with the default config and an ordinary document ID,
// while a node in the same process indexes a topic.
func TestEmbeddingProgramKeepsBlevesDefaults(t *testing.T) {
	n := startNode(t, nil)
	n.createTopic("logs", 1, "search.enable", "true")
	n.raw().produce(9, -1, "logs", 0, testBatch(t, nil, "hello from the node"))

	analysis := bleveapi.NewAnalysisQueue(1)
	defer analysis.Close()
	own, err := scorch.NewScorch(scorch.Name, map[string]any{"path": t.TempDir()}, analysis)
	if err == nil {
		err = own.Open()
	}
	if err != nil {
		t.Fatal(err)
	}
	defer own.Close()
	doc := document.NewDocument("greeting").AddField(document.NewTextField("text", nil, []byte("hello")))
	if err := own.Update(doc); err != nil {
		t.Fatal(err)
	}
	reader, err := own.Reader()
	if err != nil {
		t.Fatal(err)
	}
	defer reader.Close()
	if found, err := reader.Document("greeting"); err != nil || found == nil {
		t.Errorf("the program's own index returns %v, %v; want its document", found, err)
	}
	n.finds("logs", "hello", "0-0")
}
