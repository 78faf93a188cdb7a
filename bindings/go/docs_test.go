package aspen

import "testing"

func TestADocumentIsSetSavedMergedAndWatched(t *testing.T) {
	ctx := background(t)
	docs := embedded(t).Docs()
	notes, copied := docs.Open("team/notes"), docs.Open("team/copy")
	_, err := notes.Save(ctx)
	wantCode(t, err, ErrNotFound)
	values := must(copied.WatchJSON(ctx))
	defer values.Close()

	first := must(notes.Set(ctx, "/tasks", []string{"tea", "milk"}))
	saved := must(notes.Save(ctx))
	_, err = copied.Apply(ctx, saved[1:])
	wantCode(t, err, ErrBadRequest)
	wantEqual(t, must(copied.Apply(ctx, saved)).Heads, first.Heads)
	wantEqual(t, string(must(values.Next(ctx)).Value), `{"tasks":["tea","milk"]}`)

	changes := must(notes.Watch(ctx, first.Heads))
	defer changes.Close()
	wantEqual(t, len(must(changes.Next(ctx)).Data), 0)
	must(notes.Unset(ctx, "/tasks/0"))
	must(copied.Set(ctx, "/tasks/-", "jam"))
	must(copied.Apply(ctx, must(changes.Next(ctx)).Data))
	var value struct{ Tasks []string }
	wantEqual(t, copied.JSON(ctx, &value), nil)
	wantEqual(t, value.Tasks, []string{"milk", "jam"})
	compacted := must(copied.Compact(ctx))
	wantEqual(t, must(docs.List(ctx, "team/")), []DocumentInfo{compacted, must(notes.Info(ctx))})

	wantEqual(t, must(notes.Delete(ctx)), true)
	must(docs.Open("team/notes").Set(ctx, "/n", 1))
	_, err = notes.Apply(ctx, nil)
	wantCode(t, err, ErrFenced)
}
