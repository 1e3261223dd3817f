// Package outbox is an example: a service notes its events in a folder, which works while no broker does, and a relay takes them to a topic.
package outbox

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Outbox is a folder with a file for each event. In a service with a database it is a table, written in the transaction that the event tells of.
type Outbox string

const suffix = ".event"

// Add notes an event, whole or not at all. Its id must do as the name of a file.
func (o Outbox) Add(id string, event []byte) error {
	dir, err := os.OpenRoot(string(o))
	if err != nil {
		return err
	}
	err = dir.WriteFile(id+".draft", event, 0o600)
	if err == nil {
		err = dir.Rename(id+".draft", id+suffix)
	}
	return errors.Join(err, dir.Close())
}

// Relay sends what waits, in the order of the ids, and forgets each event once the broker has it. After a crash between the two it comes again:
// readers know it by its key.
func (o Outbox) Relay(ctx context.Context, client *kgo.Client, topic string) error {
	files, err := os.ReadDir(string(o))
	if err != nil {
		return err
	}
	for _, file := range files {
		id, whole := strings.CutSuffix(file.Name(), suffix)
		if !whole {
			continue
		}
		path := filepath.Join(string(o), file.Name())
		event, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		if err := client.ProduceSync(ctx, &kgo.Record{Topic: topic, Key: []byte(id), Value: event}).FirstErr(); err != nil {
			return err
		}
		if err := os.Remove(path); err != nil {
			return err
		}
	}
	return nil
}
