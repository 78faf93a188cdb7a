package aspen

import (
	"errors"
	"fmt"
	"testing"
)

func TestReasonsFollowTheFixtures(t *testing.T) {
	var table struct {
		Errors []struct {
			Number  Code
			Message string
			Reason  Reason
		}
	}
	fixture(t, "reasons.json", &table)
	wantEqual(t, len(table.Errors) > 0, true)
	for _, row := range table.Errors {
		err := completeError(background(t), &Error{Code: row.Number, Message: row.Message}, 0)
		wantEqual(t, err.Reason, row.Reason)
		wantEqual(t, errors.Is(fmt.Errorf("saving: %w", err), ReasonDiskFull), row.Reason == "disk_full")
	}
}
