//go:build cgo && go1.21

package aspen

import (
	"log/slog"
	"os"
	"regexp"
	"testing"
)

func TestTheLogReachesSlog(t *testing.T) {
	file, err := os.Create(t.TempDir() + "/log")
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	if err := LogToSlog(slog.New(slog.NewTextHandler(file, nil))); err != nil {
		t.Fatal(err)
	}
	defer LogToStderr(LogOff)
	embedded(t)
	elected := regexp.MustCompile(`time=2\S+ level=INFO msg=".* leads, in term \d+"`)
	until(t, "a log line", func() bool {
		text, _ := os.ReadFile(file.Name())
		return elected.Match(text)
	})
}
