// Package outbox is an example of the outbox pattern. A service stores its events in a folder, which works even while
// the brokers are down, and a relay sends them to a topic.
package outbox

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Outbox is a folder with one file for each event. A service with a database would use a table, written in the same
// transaction as the change that the event describes.
type Outbox string

const suffix = ".event"

// Add stores an event atomically. Its id must be a valid file name.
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

// Relay sends the stored events in the order of their ids, and deletes each one once the broker has acknowledged it.
// After a crash between those steps the event is sent again, and consumers can detect the duplicate by its key.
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
