//go:build cgo

package aspen

import (
	"context"
	"encoding/json"
	"io"
	"sync"
)

const syncRoundsMax = 100

// DocumentInfo describes a stored document.
type DocumentInfo struct {
	Name    string
	ID      string   // new each time that the name is created
	Heads   []string // the hashes of its latest changes, in hex
	Changes uint64
	Waiting uint64 // changes that are stored, but lack one that they depend on
	Bytes   uint64
}

// A DocumentUpdate is a document's state, with its changes or its value.
type DocumentUpdate struct {
	DocumentInfo
	Data  []byte          // Automerge changes or a whole document, for LoadIncremental
	Value json.RawMessage // only from WatchJSON
}

// Docs holds the cluster's Automerge documents (layers/docs/README.md).
type Docs struct{ plugins Plugins }

// Docs gives access to the cluster's Automerge documents.
func (n *Node) Docs() Docs { return Docs{Plugins{node: n, AutoLoad: true}} }

// Open returns a handle for a document, which need not exist yet.
func (d Docs) Open(name string) *Document { return &Document{plugins: d.plugins, name: name} }

// List returns the documents whose names start with the prefix.
func (d Docs) List(ctx context.Context, prefix string) (all []DocumentInfo, err error) {
	for after := ""; ; after = all[len(all)-1].Name {
		var page struct {
			Documents []DocumentInfo
			More      bool
		}
		if err = callDocs(ctx, d.plugins, "list", map[string]any{"prefix": prefix, "after": after}, &page); err != nil {
			return nil, err
		}
		if all = append(all, page.Documents...); !page.More {
			return all, nil
		}
	}
}

func callDocs(ctx context.Context, plugins Plugins, method string, members map[string]any, reply any) error {
	request, err := json.Marshal(members)
	var body Body
	if err == nil {
		err = plugins.Call(ctx, "docs."+method, Body{request, true}, &body)
	}
	if err != nil {
		return err
	}
	return json.Unmarshal(body.Data, reply)
}

// A Document is an Automerge document. Reads fail with ErrNotFound until something is written. Once the handle has seen
// the document, its calls fail with ErrFenced if another one replaces that under the same name.
type Document struct {
	plugins Plugins
	name    string
	mutex   sync.Mutex
	id      string
}

type documentReply struct {
	DocumentUpdate
	Message []byte
	Existed bool
}

func (d *Document) request(members map[string]any) map[string]any {
	d.mutex.Lock()
	defer d.mutex.Unlock()
	members["name"], members["id"] = d.name, d.id
	return members
}

func (d *Document) call(ctx context.Context, method string, members map[string]any) (reply documentReply, err error) {
	if err = callDocs(ctx, d.plugins, method, d.request(members), &reply); reply.ID != "" {
		d.mutex.Lock()
		defer d.mutex.Unlock()
		d.id = reply.ID
	}
	return reply, err
}

func (d *Document) callForInfo(ctx context.Context, method string, members map[string]any) (DocumentInfo, error) {
	reply, err := d.call(ctx, method, members)
	return reply.DocumentInfo, err
}

// JSON decodes its current value, as json.Unmarshal does.
func (d *Document) JSON(ctx context.Context, value any) error {
	reply, err := d.call(ctx, "json", map[string]any{"info": true})
	if err != nil {
		return err
	}
	return json.Unmarshal(reply.Value, value)
}

// Info returns its heads and size.
func (d *Document) Info(ctx context.Context) (DocumentInfo, error) {
	return d.callForInfo(ctx, "info", map[string]any{})
}

// Apply merges changes or a saved document. Errors, which store nothing: ErrBadRequest (damaged), ErrLimitExceeded.
func (d *Document) Apply(ctx context.Context, changes []byte) (DocumentInfo, error) {
	return d.callForInfo(ctx, "apply", map[string]any{"data": append([]byte{}, changes...)})
}

// Save returns the whole document with its history, for automerge.Load.
func (d *Document) Save(ctx context.Context) ([]byte, error) {
	update, err := d.Changes(ctx, nil)
	return update.Data, err
}

// Changes returns what a copy with these heads lacks.
func (d *Document) Changes(ctx context.Context, since []string) (DocumentUpdate, error) {
	reply, err := d.call(ctx, "changes", map[string]any{"since": since})
	return reply.DocumentUpdate, err
}

// Set sets a JSON value at a JSON pointer, such as "/tasks/0/title". "/tasks/-" appends.
func (d *Document) Set(ctx context.Context, path string, value any) (DocumentInfo, error) {
	return d.callForInfo(ctx, "set", map[string]any{"path": path, "value": value})
}

// Unset removes the value at a JSON pointer, if there is one.
func (d *Document) Unset(ctx context.Context, path string) (DocumentInfo, error) {
	return d.callForInfo(ctx, "unset", map[string]any{"path": path})
}

// Compact stores it as one snapshot, which keeps the history. Writes also do so when it is due.
func (d *Document) Compact(ctx context.Context) (DocumentInfo, error) {
	return d.callForInfo(ctx, "compact", map[string]any{})
}

// Delete deletes it with its history, and reports whether it existed.
func (d *Document) Delete(ctx context.Context) (bool, error) {
	reply, err := d.call(ctx, "delete", map[string]any{})
	return reply.Existed, err
}

// Watch waits for the document to exist, and follows its changes after these heads until ctx is done. It fails with
// ErrNotFound if the document is deleted.
func (d *Document) Watch(ctx context.Context, since []string) (*Stream[DocumentUpdate], error) {
	return d.watch(ctx, map[string]any{"since": since})
}

// WatchJSON is like Watch, with its values.
func (d *Document) WatchJSON(ctx context.Context) (*Stream[DocumentUpdate], error) {
	return d.watch(ctx, map[string]any{"json": true})
}

func (d *Document) watch(ctx context.Context, members map[string]any) (*Stream[DocumentUpdate], error) {
	parts, err := d.plugins.CallStream(ctx, "docs.watch", d.request(members))
	if err != nil {
		return nil, err
	}
	updates := newStream(func(ctx context.Context) ([]DocumentUpdate, error) {
		part, err := parts.Next(ctx)
		if err == io.EOF {
			return nil, nil
		} else if err != nil {
			return nil, err
		}
		update := make([]DocumentUpdate, 1)
		if err := json.Unmarshal(part.Data, &update[0]); err != nil {
			return nil, err
		}
		return update, nil
	}, parts.Close)
	updates.isCall, parts.cutFor = true, nil // a watch has no end to cut short
	return updates, nil
}

// SyncState is the part of automerge-go's SyncState that SyncDocument uses.
type SyncState[Message interface{ Bytes() []byte }] interface {
	GenerateMessage() (Message, bool)
	ReceiveMessage([]byte) (Message, error)
}

// SyncDocument gives a document of github.com/automerge/automerge-go and the cluster each other's changes. Pass a new
// state each time:
//
//	err := aspen.SyncDocument(ctx, document, automerge.NewSyncState(local))
func SyncDocument[Message interface{ Bytes() []byte }](ctx context.Context, d *Document, state SyncState[Message]) error {
	for round := 0; round < syncRoundsMax; round++ {
		message, ok := state.GenerateMessage()
		if !ok {
			return nil
		}
		reply, err := d.call(ctx, "sync", map[string]any{"messages": [][]byte{message.Bytes()}})
		if err == nil {
			_, err = state.ReceiveMessage(reply.Message)
		}
		if err != nil {
			return err
		}
	}
	return &Error{Code: ErrLimitExceeded, Name: "LIMIT_EXCEEDED", Message: "the document still changes after 100 sync messages; sync it again"}
}
